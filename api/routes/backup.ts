import type { Duplex } from "node:stream";
import { abortable } from "../../lib/abort.ts";
import type { AddressRequest, SwarmRestoreRequest } from "../../contract/api/request-types.ts";
import { parseDuration, NS_PER_MS } from "../../lib/units.ts";
import {
  readAdvertiseAddr,
  readDataPathAddr,
  readInterfaces,
  readListenAddr,
  readRemoteAddr,
} from "../addresses.ts";
import type { ApiRequest } from "../api-request.ts";
import { badRequest, nodeError, toHttpError, throwNodeError } from "../request-error.ts";
import type { Decoded } from "../route-input.ts";
import { empty, json, type Handlers } from "../route.ts";
import type { MoveRequest, RestoreRequest } from "../swarm-node.ts";
import { readOffsite } from "./offsite.ts";
import { refuseMember } from "./swarm.ts";
import { DEFAULTS } from "../../contract/defaults.ts";

function readRestore(request: ApiRequest, body: Decoded<SwarmRestoreRequest>): RestoreRequest {
  const addresses = request.modules.node.hostAddresses();
  const listen = readListenAddr(body.ListenAddr, addresses);
  const grace = body.NodeGrace;
  const nodeGraceMs =
    grace === "" ? DEFAULTS.restoredNodeGraceMs : parseDuration(grace) / NS_PER_MS;
  if (nodeGraceMs < 0) throw badRequest("NodeGrace cannot be negative");
  return {
    listen,
    advertise: readAdvertiseAddr(body.AdvertiseAddr, listen, addresses),
    dataPathAddr: readDataPathAddr(body.DataPathAddr, addresses),
    ...readInterfaces(request.body),
    nodeGraceMs,
    ...(body.Offsite && { offsite: readOffsite(body.Offsite) }),
  };
}

function endOf(socket: Duplex): Promise<void> {
  return new Promise((resolve) => {
    socket.once("end", resolve);
    socket.once("close", () => resolve());
  });
}

function readMove(request: ApiRequest, body: Decoded<AddressRequest>): MoveRequest {
  const addresses = request.modules.node.hostAddresses();
  const { ListenAddr: listen, AdvertiseAddr: advertise } = body;
  const dataPathAddr = readDataPathAddr(body.DataPathAddr, addresses);
  if (!listen && !advertise && !dataPathAddr)
    throw badRequest("give AdvertiseAddr, DataPathAddr or ListenAddr");
  return {
    listen: listen ? readListenAddr(listen, addresses, 0) : undefined,
    advertise: advertise
      ? readAdvertiseAddr(advertise, { host: "", port: 0 }, addresses)
      : undefined,
    dataPathAddr,
    ...readInterfaces(request.body),
    managers: body.Addrs.map(readRemoteAddr),
  };
}

export const backupRoutes = {
  "GET /skep/v1/backup": async (request) => {
    // Throws when this node is not a manager.
    request.control();
    const chunks = await request.modules.node.backup(request.call.signal);
    return { kind: "stream", headers: { "Content-Type": "application/octet-stream" }, chunks };
  },

  "POST /skep/v1/managers": async ({ modules, call }, { body }) => {
    const addrs = body.Addrs.map(readRemoteAddr);
    await modules.node.rejoin(addrs, call.signal).catch(throwNodeError);
    return empty();
  },

  "POST /skep/v1/addresses": async (request, { body }) => {
    const asked = readMove(request, body);
    const moved = await request.modules.node.move(asked, request.call.signal).catch(throwNodeError);
    return json({
      Connected: moved.isConnected,
      SoleManagerAddr: moved.soleManagerAddr || undefined,
      ForeignAddresses: moved.foreign,
    });
  },

  "POST /skep/v1/restore": async (request, { body }) => {
    refuseMember(request);
    const asked = readRestore(request, body);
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
  },
} satisfies Handlers;
