import type { Socket as Datagrams } from "node:dgram";
import { addTo, deleteFrom } from "../../../lib/multimap.ts";
import { onAbort } from "../../../lib/abort.ts";
import type { Sockets } from "../../sockets.ts";
import { isResponseTo } from "../names/core/message.ts";
import { askByTcp, type AskResolver } from "../names/forwarder.ts";

/**
 * Queries resolvers on the overlays. All UDP queries share one socket, because each new socket in the fabric (the
 * network namespace with the node's overlays) takes a helper process; tasks cannot forge answers, since they can send
 * only with their own address.
 * @param udp that socket
 * @param sockets those of the fabric
 */
export function askFromFabric(udp: Datagrams, sockets: Sockets): AskResolver {
  /** By the resolver's address. The forwarder limits their number. */
  const waiting = new Map<string, Set<(response: Buffer) => void>>();
  udp.on("error", () => {}); // the query times out
  udp.on("message", (response, { address }) => {
    for (const take of waiting.get(address) ?? []) take(response);
  });
  return (query, resolver, isStream, signal) => {
    if (isStream) return askByTcp(query, resolver, sockets, signal);
    const { address, port } = resolver;
    let release = (): void => {};
    let take = (_response: Buffer): void => {};
    const answered = new Promise<Buffer>((resolve, reject) => {
      take = (response) => {
        if (isResponseTo(response, query)) resolve(response);
      };
      addTo(waiting, address, take);
      release = onAbort(signal, () => reject(signal.reason));
      udp.send(query, port, address, (error) => error && reject(error));
    });
    return answered.finally(() => {
      release();
      deleteFrom(waiting, address, take);
    });
  };
}
