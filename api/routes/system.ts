import { IN_DOCKER_SWARM } from "../../contract/advice.ts";
import { hostPortText } from "../../lib/host-port.ts";
import { accessAddresses } from "../../model/access.ts";
import { policyInForce } from "../../model/data/volume-policy.ts";
import { NodeRole, ReadConsistency, type Node } from "../../proto/generated.ts";
import { ENCRYPTION_OFF_COMMAND } from "../../contract/overlay-encryption.ts";
import { unstorable } from "../../proto/storable.ts";
import { isOfHost } from "../addresses.ts";
import type { ApiRequest } from "../api-request.ts";
import { dockerRelease, formatVersion, toldVersions } from "../api-version.ts";
import { bodyOf, glanceLocal } from "../local/ask-local.ts";
import { isInDockerSwarm } from "../local/docker-swarm.ts";
import { DEFAULT_RULE, managersWithoutSwitch, swarmRuleOf } from "../../model/backup-schedule.ts";
import type { ApiModules } from "../modules.ts";
import { toHttpError } from "../request-error.ts";
import { json, type Handlers, type ReplyTo } from "../route.ts";
import type { LocalState } from "../swarm-node.ts";
import { some, timeText, type Docker, type Json } from "../translate/common.ts";
import { infoJson } from "../translate/info.ts";
import { clusterInfoJson, encryptionJson } from "../translate/swarm.ts";
import { withoutDropped } from "../version-changes.ts";

const TWO_MANAGERS_WARNING =
  "WARNING: Running Swarm in a two-manager configuration. This configuration provides no fault " +
  "tolerance, and poses a high risk to lose control over the cluster.";

const SILENT_ENGINE_WARNING =
  "WARNING: the Docker Engine of this node does not answer, so its containers, images and settings are " +
  "not shown. See: systemctl status docker";

/**
 * Warns if the node advertises an address that it does not have. That is valid if the address is forwarded to the node.
 * Otherwise it is probably a typing error, and no other node can connect.
 */
function addressWarnings({ node }: ApiModules): readonly string[] {
  const { nodeAddr, state } = node.localState();
  if (state !== "active" || isOfHost(nodeAddr, node.hostAddresses())) return [];
  return [
    `WARNING: this node advertises ${nodeAddr}, which is not an address of its interfaces: other nodes can connect only if that address ` +
      "is forwarded to it.",
  ];
}

function encryptionWarnings({ node }: ApiModules): readonly string[] {
  const { lacksEncryption = "" } = node.localState();
  if (lacksEncryption === "") return [];
  return [
    `WARNING: this node cannot encrypt, so no traffic of tasks passes between it and other nodes: ${lacksEncryption}. ` +
      `To do without encryption on a trusted network, run on a manager: ${ENCRYPTION_OFF_COMMAND}`,
  ];
}

/** Names the managers that must be upgraded before new features can be used. */
function upgradeWarnings(nodes: readonly Node[], ownId: string): readonly string[] {
  const managers = nodes.filter(({ managerStatus }) => managerStatus !== null);
  const older = managers.filter(
    ({ id, description }) =>
      id !== ownId && description && unstorable(description.storable).length > 0,
  );
  const named = older.map((node) => node.description?.hostname || node.id);
  if (named.length === 0) return [];
  return [
    `WARNING: an older version of swarmd runs on ${named.toSorted().join(", ")}: new features wait until all managers are upgraded.`,
  ];
}

/** The value of the ping's `Swarm` header. */
function swarmWord({ state, controlAvailable }: LocalState): string {
  if (state !== "active") return state;
  return controlAvailable ? "active/manager" : "active/worker";
}

function ping(request: ApiRequest): ReplyTo<"GET /_ping"> {
  const { node, passthrough } = request.modules;
  const builder = passthrough?.builderVersion;
  const headers = {
    "Content-Type": "text/plain; charset=utf-8",
    "Cache-Control": "no-cache, no-store, must-revalidate",
    Pragma: "no-cache",
    ...(builder === undefined ? {} : { "Builder-Version": builder }),
    Swarm: swarmWord(node.localState()),
  };
  return { kind: "text", text: request.verb.startsWith("HEAD") ? "" : "OK", headers };
}

/** The local engine and its parts as additional components of the version. */
async function localComponents(
  request: ApiRequest,
): Promise<NonNullable<Docker.ServerVersion["Components"]>> {
  const reply = await glanceLocal(request, "/version");
  if (reply === "silent")
    return [
      { Name: "Docker Engine", Version: "unknown", Details: { Error: "it does not answer" } },
    ];
  const body = bodyOf(reply);
  if (!body) return [];
  const { Version = "", Components } = body as Partial<Docker.ServerVersion>;
  const [engine, ...parts] = Components ?? [];
  return [{ Name: "Docker Engine", Version, Details: engine?.Details ?? {} }, ...parts];
}

async function version(request: ApiRequest): Promise<ReplyTo<"GET /version">> {
  const { modules } = request;
  const facts = modules.node.hostFacts();
  const told = toldVersions(modules.passthrough?.versions);
  const versions = {
    ApiVersion: formatVersion(told.max),
    MinAPIVersion: formatVersion(told.min),
    GitCommit: "",
    GoVersion: "",
    Os: facts.os,
    Arch: facts.architecture === "x86_64" ? "amd64" : facts.architecture,
    KernelVersion: facts.kernelVersion,
    BuildTime: "",
  };
  const release = dockerRelease(told.max);
  const Details = { ...versions, Experimental: "false" };
  return json({
    Platform: { Name: `Skep ${facts.version}` },
    Components: [
      { Name: "Engine", Version: release, Details },
      { Name: "Skep", Version: facts.version, Details: {} },
      ...(await localComponents(request)),
    ],
    Version: release,
    ...versions,
  });
}

function accessAddressesJson(port: number, nodes: readonly Node[]): Record<string, string> {
  const managers = nodes.flatMap(({ id, managerStatus }) =>
    managerStatus?.addr ? { nodeId: id, controlAddr: managerStatus.addr } : [],
  );
  const found = accessAddresses(port, managers, new Map(nodes.map((node) => [node.id, node])));
  return Object.fromEntries([...found].map(([id, address]) => [id, hostPortText(address)]));
}

/** The facts that only managers know: counts and the cluster. A failure is reported as a text in the response. */
async function managerInfo(request: ApiRequest): Promise<Partial<Docker.SwarmInfo>> {
  const control = request.control();
  const consistency = ReadConsistency.LOCAL;
  try {
    const { cluster } = await control.getCluster({ consistency }, request.call);
    const all = { filter: null, page: null, consistency };
    const { nodes } = await control.listNodes(all, request.call);
    const managers = nodes.filter((node) => node.spec?.desiredRole === NodeRole.MANAGER).length;
    const warnings = upgradeWarnings(nodes, request.modules.node.localState().nodeId);
    const isDefault = swarmRuleOf(cluster?.spec) === DEFAULT_RULE;
    const awaited = managersWithoutSwitch(isDefault ? nodes : []).map(
      ({ id, description }) => description?.hostname || id,
    );
    return {
      Nodes: nodes.length,
      Managers: managers,
      Cluster: cluster ? clusterInfoJson(cluster) : undefined,
      VolumePolicy: cluster ? policyInForce(cluster, nodes) : undefined,
      OverlayEncryption: cluster ? encryptionJson(cluster) : undefined,
      AccessAddresses: cluster?.accessPort
        ? accessAddressesJson(cluster.accessPort.port, nodes)
        : undefined,
      HasDefaultBackups: isDefault || undefined,
      DefaultBackupsWaitFor: awaited.length > 0 ? awaited.toSorted() : undefined,
      Warnings: [...(managers === 2 ? [TWO_MANAGERS_WARNING] : []), ...warnings],
    };
  } catch (error) {
    return { Error: toHttpError(error).message };
  }
}

/** The swarm's part of `GET /info`, with the warnings that only managers know. */
export async function swarmInfo(request: ApiRequest): Promise<Docker.SwarmInfo> {
  const { modules } = request;
  const state = modules.node.localState();
  // A manager whose certificate is not valid still knows the cluster, whose root may be the cause.
  const asks = state.controlAvailable && !state.isLeaderless && modules.control() !== undefined;
  const remotes = state.remoteManagers.map(({ nodeId, addr }) => ({ NodeID: nodeId, Addr: addr }));
  return {
    NodeID: state.nodeId,
    NodeAddr: state.nodeAddr,
    LocalNodeState: state.state,
    ControlAvailable: state.controlAvailable,
    CatchingUp: state.isReplaying || undefined,
    Error: state.error,
    RemoteManagers: remotes.length === 0 ? null : remotes,
    ...(asks && (await managerInfo(request))),
  };
}

async function info(request: ApiRequest): Promise<ReplyTo<"GET /info">> {
  const { modules } = request;
  const { Warnings, ...swarm } = await swarmInfo(request);
  const reply = await glanceLocal(request, "/info");
  const local = bodyOf(reply);
  const warnings = [
    ...(reply === "silent" ? [SILENT_ENGINE_WARNING] : []),
    ...addressWarnings(modules),
    ...encryptionWarnings(modules),
    ...(isInDockerSwarm(local) ? [`WARNING: ${IN_DOCKER_SWARM}`] : []),
    ...(Warnings ?? []),
  ];
  const { max } = toldVersions(modules.passthrough?.versions);
  const host: Json = local
    ? withoutDropped(request.version, "info", local)
    : infoJson(modules.node.hostFacts(), dockerRelease(max));
  const id = swarm.NodeID || (host["ID"] as string | undefined) || "";
  return json({
    ...host,
    ID: id,
    Name: modules.node.hostFacts().hostname,
    SystemTime: timeText(modules.clock.now()),
    Swarm: { ...swarm, Warnings: some(warnings) },
    // `docker info` prints only these.
    Warnings: some([...((host["Warnings"] ?? []) as readonly string[]), ...warnings]) ?? null,
  });
}

export const systemRoutes = {
  "GET /_ping": ping,
  "HEAD /_ping": ping,
  "GET /version": version,
  "GET /info": info,
} satisfies Handlers;
