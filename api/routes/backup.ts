import type { Duplex } from "node:stream";
import { abortable } from "../../lib/abort.ts";
import { parseDuration, NS_PER_MS } from "../../lib/units.ts";
import {
  readAdvertiseAddr,
  readDataPathAddr,
  readInterfaces,
  readListenAddr,
  readRemoteAddr,
} from "../addresses.ts";
import type { ApiRequest } from "../api-request.ts";
import { badRequest, nodeError, toHttpError } from "../request-error.ts";
import { empty, json, type Reply, type Route } from "../route.ts";
import type { MoveRequest, RestoreRequest } from "../swarm-node.ts";
import { wantsUpgrade, type Takeover, type UpgradeRoute } from "../upgrades.ts";
import { refuseMember } from "./swarm.ts";
import { DEFAULTS } from "../../lib/defaults.ts";

const REJOIN_TIMEOUT =
  "no manager of this node's swarm has answered there yet. The node keeps trying, and its tasks keep running.";
const MOVE_TIMEOUT =
  "this node has not reached a manager from its new address yet. It keeps trying, and its tasks keep running. " +
  "If the managers have moved too: swarm rejoin HOST:PORT";

/** Sends the swarm's whole state, including secrets and the CA's key, for `swarm backup`. */
async function takeBackup(request: ApiRequest): Promise<Reply> {
  // Throws when this node is not a manager.
  request.control();
  const chunks = await request.modules.node.backup(request.call.signal);
  return { kind: "stream", headers: { "Content-Type": "application/octet-stream" }, chunks };
}

function readRestore({ body, modules }: ApiRequest): RestoreRequest {
  const addresses = modules.node.hostAddresses();
  const listen = readListenAddr(body.text("ListenAddr"), addresses);
  const grace = body.text("NodeGrace");
  const nodeGraceMs =
    grace === "" ? DEFAULTS.restoredNodeGraceMs : parseDuration(grace) / NS_PER_MS;
  if (nodeGraceMs < 0) throw badRequest("NodeGrace cannot be negative");
  return {
    listen,
    advertise: readAdvertiseAddr(body.text("AdvertiseAddr"), listen, addresses),
    dataPathAddr: readDataPathAddr(body.text("DataPathAddr"), addresses),
    ...readInterfaces(body),
    nodeGraceMs,
  };
}

/**
 * Starts a cluster from an unencrypted backup, which follows on the connection after the request body `{ListenAddr,
 * AdvertiseAddr, DataPathAddr, NodeGrace}`. Answers with one line of JSON: a summary of the backup, or `{message}`.
 */
async function restore(request: ApiRequest): Promise<Takeover> {
  refuseMember(request);
  const asked = readRestore(request);
  const { node } = request.modules;
  return {
    contentType: "application/x-ndjson",
    run: async (socket, signal) => {
      const ended = endOf(socket);
      const chunks = socket.iterator({ destroyOnReturn: false }) as AsyncIterable<Uint8Array>;
      const answer = await node.restore(asked, chunks, signal).catch((error: unknown) => ({
        message: toHttpError(nodeError(error)).message,
      }));
      // A client reads the answer only after sending everything.
      socket.resume();
      await abortable(ended, signal);
      socket.end(`${JSON.stringify(answer)}\n`);
    },
  };
}

function endOf(socket: Duplex): Promise<void> {
  return new Promise((resolve) => {
    socket.once("end", resolve);
    socket.once("close", () => resolve());
  });
}

/** Tells this node the current addresses of its managers: `{Addrs}`. */
async function rejoin({ body, modules, call }: ApiRequest): Promise<Reply> {
  const addrs = body.texts("Addrs").map(readRemoteAddr);
  if (addrs.length === 0) throw badRequest("give the address of a manager");
  try {
    await modules.node.rejoin(addrs, call.signal);
  } catch (error) {
    throw nodeError(error);
  }
  return empty();
}

function readMove({ body, modules }: ApiRequest): MoveRequest {
  const addresses = modules.node.hostAddresses();
  const [listen, advertise] = [body.text("ListenAddr"), body.text("AdvertiseAddr")];
  const dataPathAddr = readDataPathAddr(body.text("DataPathAddr"), addresses);
  if (!listen && !advertise && !dataPathAddr)
    throw badRequest("give AdvertiseAddr, DataPathAddr or ListenAddr");
  return {
    listen: listen ? readListenAddr(listen, addresses, 0) : undefined,
    advertise: advertise
      ? readAdvertiseAddr(advertise, { host: "", port: 0 }, addresses)
      : undefined,
    dataPathAddr,
    ...readInterfaces(body),
    managers: body.texts("Addrs").map(readRemoteAddr),
  };
}

/** Gives this node other addresses: `{AdvertiseAddr, DataPathAddr, ListenAddr, Addrs}`. */
async function move(request: ApiRequest): Promise<Reply> {
  const asked = readMove(request);
  try {
    const moved = await request.modules.node.move(asked, request.call.signal);
    return json({
      Connected: moved.isConnected,
      SoleManagerAddr: moved.soleManagerAddr || undefined,
      ForeignAddresses: moved.foreign,
    });
  } catch (error) {
    throw nodeError(error);
  }
}

export const backupRoutes: readonly Route[] = [
  { method: "GET", path: "/skep/v1/backup", handle: takeBackup, streams: true },
  { method: "POST", path: "/skep/v1/restore", handle: wantsUpgrade },
  { method: "POST", path: "/skep/v1/managers", handle: rejoin, late: REJOIN_TIMEOUT },
  { method: "POST", path: "/skep/v1/addresses", handle: move, late: MOVE_TIMEOUT },
];

export const backupUpgrades: readonly UpgradeRoute[] = [
  { method: "POST", path: "/skep/v1/restore", open: restore },
];
