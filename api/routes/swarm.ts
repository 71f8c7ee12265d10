import { DEFAULTS } from "../../contract/defaults.ts";
import { ENCRYPTION_LABEL } from "../../contract/overlay-encryption.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { parseUnlockKey, unlockKeyText } from "../../contract/unlock-key.ts";
import { NodeAvailability, NodeRole, ReadConsistency } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { readAddressPools } from "../address-pools.ts";
import {
  isSpecific,
  readAdvertiseAddr,
  readDataPathAddr,
  readInterfaces,
  readListenAddr,
  readRemoteAddr,
} from "../addresses.ts";
import { applyForcedSettings, checkForcedSettings, readCluster } from "../forced-cluster.ts";
import { JsonObject } from "../json-object.ts";
import { withDockerSwarm } from "../local/docker-swarm.ts";
import { looseFlag, strictFlag, versionOf } from "../query.ts";
import { badRequest, nodeError, RequestError, throwNodeError } from "../request-error.ts";
import { empty, json, type Handlers, type ReplyTo } from "../route.ts";
import type { InitRequest, JoinRequest } from "../swarm-node.ts";
import { AVAILABILITIES } from "../translate/node.ts";
import { readSwarmSpec } from "../translate/swarm-spec.ts";
import { swarmJson } from "../translate/swarm.ts";
import { notManager } from "../not-manager.ts";
import { knownBody } from "../version-changes.ts";
import { DOCKER_TEXTS } from "../../model/docker-texts.ts";

const DATA_PATH_PORT = { min: 1024, max: 49_151 };

const ALREADY_PART =
  `This node is already part of a swarm. Use "docker swarm leave" to leave this swarm and ` +
  "join another one.";

/** Throws when the node is in a swarm or is joining one. */
export function refuseMember({ modules }: ApiRequest): void {
  if (modules.node.localState().state !== "inactive")
    throw new RequestError(503, ALREADY_PART, { reason: "already-member" });
}

/** Runs an action that makes the node a member. Its errors are not formatted like gRPC errors. */
async function enter<T>(request: ApiRequest, action: Promise<T>): Promise<T> {
  try {
    return await action;
  } catch (error) {
    throw await withDockerSwarm(request, nodeError(error));
  }
}

function readAvailability(body: JsonObject): NodeAvailability {
  return AVAILABILITIES.parse(body.text("Availability").toLowerCase(), NodeAvailability.ACTIVE);
}

/** Addresses of the first manager. A forced new cluster keeps those that the request does not name. */
function readAddresses(
  { body, modules }: ApiRequest,
  beginsAnew: boolean,
): Pick<InitRequest, "listen" | "advertise"> {
  const addresses = modules.node.hostAddresses();
  const listenText = body.text("ListenAddr");
  const advertiseText = body.text("AdvertiseAddr");
  const listen = readListenAddr(listenText, addresses);
  if (!beginsAnew)
    return { listen, advertise: readAdvertiseAddr(advertiseText, listen, addresses) };
  // Clients send the default when the user gives no address.
  const isNamed = listenText !== DEFAULTS.listenAddr;
  const at = isNamed ? listen : { ...listen, port: 0 };
  return {
    listen: isNamed ? listen : undefined,
    advertise:
      advertiseText || isSpecific(listen)
        ? readAdvertiseAddr(advertiseText, at, addresses)
        : undefined,
  };
}

function readInit(request: ApiRequest): InitRequest {
  const { modules } = request;
  const { body } = knownBody(request.version, "swarm init", request.body);
  const { state } = modules.node.localState();
  // Without a cluster, force makes no difference.
  const forceNewCluster = (body.flag("ForceNewCluster") ?? false) && state !== "inactive";
  const dataPathPort = body.unsigned("DataPathPort") || DEFAULTS.dataPathPort;
  if (dataPathPort < DATA_PATH_PORT.min || dataPathPort > DATA_PATH_PORT.max)
    throw new RequestError(
      500,
      `Datapath port number is not in valid range (1024-49151) : ${dataPathPort}`,
    );
  const pools = readAddressPools(body);
  const spec = readSwarmSpec(body.object("Spec") ?? new JsonObject({}));
  const locks = body.flag("AutoLockManagers") || spec.encryption?.autoLockManagers || false;
  return {
    ...readAddresses(request, forceNewCluster),
    dataPathAddr: readDataPathAddr(body.text("DataPathAddr"), modules.node.hostAddresses()),
    ...readInterfaces(body),
    dataPathPort,
    ...pools,
    forceNewCluster,
    availability: readAvailability(body),
    spec: { ...spec, encryption: { autoLockManagers: locks } },
  };
}

async function init(request: ApiRequest): Promise<ReplyTo<"POST /swarm/init">> {
  if (!request.body.flag("ForceNewCluster")) refuseMember(request);
  const { node } = request.modules;
  const wanted = readInit(request);
  if (wanted.forceNewCluster) await checkForcedSettings(request, wanted);
  const nodeId = await enter(request, node.init(wanted, request.call.signal));
  if (wanted.forceNewCluster) await applyForcedSettings(request, wanted, nodeId);
  return json(nodeId);
}

function readJoin({ body, modules }: ApiRequest): JoinRequest {
  const addresses = modules.node.hostAddresses();
  const listen = readListenAddr(body.text("ListenAddr"), addresses);
  const advertise = body.text("AdvertiseAddr");
  const remoteAddrs = body.texts("RemoteAddrs");
  if (remoteAddrs.length === 0) throw badRequest("at least 1 RemoteAddr is required to join");
  return {
    listen,
    advertise: advertise ? readAdvertiseAddr(advertise, listen, addresses) : undefined,
    dataPathAddr: readDataPathAddr(body.text("DataPathAddr"), addresses),
    ...readInterfaces(body),
    remoteAddrs: remoteAddrs.map(readRemoteAddr),
    joinToken: body.text("JoinToken").trim(),
    availability: readAvailability(body),
  };
}

async function join(request: ApiRequest): Promise<ReplyTo<"POST /swarm/join">> {
  refuseMember(request);
  await enter(request, request.modules.node.join(readJoin(request), request.call.signal));
  return empty();
}

/** Why a manager should not leave without force, depending on how many managers would remain. */
async function leaveWarning(request: ApiRequest): Promise<string> {
  const start =
    "You are attempting to leave the swarm on a node that is participating as a manager. ";
  const end = "Use `--force` to ignore this message. ";
  try {
    const { control, consistency, call } = request;
    const { nodes } = await control().listNodes({ filter: null, page: null, consistency }, call);
    const managers = nodes.filter((node) => node.spec?.desiredRole === NodeRole.MANAGER).length;
    if (managers <= 1)
      return `${start}Removing the last manager erases all current state of the swarm. ${end}`;
    return (
      `${start}The only way to restore a swarm that has lost consensus is to reinitialize it ` +
      `with \`--force-new-cluster\`. Demote this node first, or ${end.toLowerCase()}`
    );
  } catch {
    // Without a leader, the managers cannot be counted.
    return `${start}The swarm has no leader now. ${end}`;
  }
}

async function leave(request: ApiRequest): Promise<ReplyTo<"POST /swarm/leave">> {
  const { node } = request.modules;
  const force = looseFlag(request.query, "force");
  const { state, controlAvailable } = node.localState();
  if (state === "inactive") throw new RequestError(503, "This node is not part of a swarm");
  if (!force && state === "locked") throw new RequestError(503, DOCKER_TEXTS.leavingLocked);
  if (!force && controlAvailable) throw new RequestError(503, await leaveWarning(request));
  const Warnings = await node.leave(force, request.call.signal).catch(throwNodeError);
  return Warnings.length > 0 ? json({ Warnings }) : empty();
}

async function inspect(request: ApiRequest): Promise<ReplyTo<"GET /swarm">> {
  return json(swarmJson(await readCluster(request, request.consistency)));
}

async function update(request: ApiRequest): Promise<ReplyTo<"POST /swarm/update">> {
  const { query } = request;
  const version = versionOf(query, "swarm");
  const rotation = {
    workerJoinToken: strictFlag(query, "rotateWorkerToken"),
    managerJoinToken: strictFlag(query, "rotateManagerToken"),
    managerUnlockKey: strictFlag(query, "rotateManagerUnlockKey"),
  };
  const control = request.control();
  const given = readSwarmSpec(request.body);
  // Some of Docker's libraries send a spec without the labels that they have read.
  const isGiven = ENCRYPTION_LABEL in request.body.map("Labels");
  const source = isGiven ? given : (await readCluster(request, ReadConsistency.LINEARIZABLE)).spec;
  const spec = { ...given, plainOverlays: source?.plainOverlays ?? false };
  await control.updateCluster({ version, spec, rotation }, request.call);
  return empty();
}

async function unlockKey(request: ApiRequest): Promise<ReplyTo<"GET /swarm/unlockkey">> {
  const { unlockKey: key } = await request.control().readUnlockKey({}, request.call);
  return json({ UnlockKey: key.length === 0 ? "" : unlockKeyText(key) });
}

async function unlock(request: ApiRequest): Promise<ReplyTo<"POST /swarm/unlock">> {
  const { node } = request.modules;
  const state = node.localState();
  if (state.controlAvailable) throw new RequestError(409, DOCKER_TEXTS.notLocked);
  if (state.state !== "locked") throw notManager(state);
  const key = parseUnlockKey(request.body.text("UnlockKey"));
  if (!key) throw badRequest("invalid key string");
  try {
    await node.unlock(key, request.call.signal);
  } catch (error) {
    if (!isSwarmError(error, "unauthenticated")) throw nodeError(error);
    throw new RequestError(401, "swarm could not be unlocked: invalid key provided", {
      reason: "bad-unlock-key",
    });
  }
  return empty();
}

export const swarmRoutes = {
  "POST /swarm/init": init,
  "POST /swarm/join": join,
  "POST /swarm/leave": leave,
  "GET /swarm": inspect,
  "POST /swarm/update": update,
  "GET /swarm/unlockkey": unlockKey,
  "POST /swarm/unlock": unlock,
} satisfies Handlers;
