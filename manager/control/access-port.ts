/** The access port: a setting that makes every manager serve the API over TLS on that port. */
import { createHash } from "node:crypto";
import { normalizePem, parseBundle } from "../../ca/root.ts";
import { checkServerCertificate, covers } from "../../ca/server-certificate.ts";
import { invalid } from "../../lib/errors.ts";
import { isHostName } from "../../lib/host-name.ts";
import { hostPortText, PORT_MAX, type HostPort } from "../../lib/host-port.ts";
import { newId } from "../../lib/ids.ts";
import { accessAddresses } from "../../model/access.ts";
import { make } from "../../proto/codec.ts";
import { type AccessPort, type ControlApi } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { clusterOf } from "./clusters.ts";
import { readView, type ControlModules } from "./context.ts";
import { serviceUseOf, swarmUseOf } from "./own-ports.ts";
import { redactCluster } from "./redact.ts";

const NAMES_MAX = 8;

/** The names and the managers' addresses for which the port's certificate is valid. */
function clientAddresses(
  { port, names, certificate }: AccessPort,
  managers: Iterable<HostPort>,
): readonly string[] {
  const [own] = certificate === "" ? [] : parseBundle(certificate);
  const all = [...names.map((host) => ({ host, port })), ...managers];
  return [...new Set(all.filter(({ host }) => !own || covers(own, host)).map(hostPortText))];
}

/**
 * The SHA-256 fingerprint of the root certificate at the end of `chain`, which clients pin; empty if it ends with no
 * root.
 */
function pinOf(chain: string): string {
  const last = parseBundle(chain).at(-1);
  return last && last.issuer === last.subject
    ? createHash("sha256").update(last.raw).digest("hex")
    : "";
}

/**
 * Validates the certificate and key of the access port. Returns only the certificates, since their file may also
 * contain the key.
 */
function checkedChain({ certificate, key, names }: AccessPort, nowMs: number): string {
  if (certificate === "" && key === "") return "";
  if (certificate === "" || key === "") throw invalid("give both --cert and --key, or neither");
  const leaf = checkServerCertificate(certificate, key, names);
  if (Date.parse(leaf.validTo) <= nowMs)
    throw invalid(`the certificate expired on ${leaf.validTo}`);
  return normalizePem(certificate);
}

function checked(
  asked: AccessPort,
  view: StoreView,
  { raft, clock, random }: ControlModules,
): AccessPort {
  const { members } = raft.status();
  const managers = [...accessAddresses(asked.port, members, view.node).values()];
  for (const { port } of managers) {
    if (port < 1 || port > PORT_MAX) throw invalid(`a port is between 1 and ${PORT_MAX}`);
    const use = swarmUseOf(view, members, port) ?? serviceUseOf(view, port);
    if (use) throw invalid(`port ${port} cannot be opened: ${use}. Choose another with --port`);
  }
  if (asked.names.length > NAMES_MAX) throw invalid(`give ${NAMES_MAX} names at most`);
  const bad = asked.names.find((name) => !isHostName(name));
  if (bad !== undefined)
    throw invalid(`invalid name "${bad}": use a DNS name or an IP address, without a port`);
  const setting = { ...asked, id: newId(random), certificate: checkedChain(asked, clock.now()) };
  if (clientAddresses(setting, managers).length === 0)
    throw invalid(
      "the certificate is valid for no manager's address: give one of its names with --name",
    );
  return setting;
}

/** The calls on the access port. None of them returns its key. */
export function accessPortApi(
  modules: ControlModules,
): Pick<ControlApi, "setAccessPort" | "getAccessPort"> {
  return {
    setAccessPort: async ({ setting }, call) => {
      await modules.store.update((tx) => {
        const accessPort = setting && checked(setting, tx.view, modules);
        tx.update("cluster", { ...clusterOf(tx.view), accessPort });
      }, call);
      return {};
    },
    getAccessPort: async ({ consistency }, call) => {
      const view = await readView(modules, consistency, call);
      const { accessPort: setting, rootCa } = redactCluster(clusterOf(view));
      if (!setting) return make("GetAccessPortResponse");
      const managers = accessAddresses(
        setting.port,
        modules.raft.status().members,
        view.node,
      ).values();
      const pin = pinOf(setting.certificate || (rootCa?.caCert ?? ""));
      return { setting, addresses: clientAddresses(setting, managers), pin };
    },
  };
}
