import { send, type Api } from "../api.ts";
import { DEFAULTS, MANAGER_PORT } from "../../contract/defaults.ts";
import type { Labels } from "../../contract/api/types.ts";
import { wireguardPort } from "../../contract/overlay-encryption.ts";
import { failedPrecondition, onCode, SwarmError } from "../../lib/errors.ts";
import { splitHostPort } from "../../lib/host-port.ts";
import { Limit } from "../../lib/limit.ts";
import { closedPorts, type Peer } from "./closed-ports.ts";
import { connectFailure } from "./connect-failure.ts";
import { buildxCommand, installCommand, installScript, onceInstalled } from "./distribution.ts";
import { forEach } from "./each.ts";
import { readFacts } from "./facts.ts";
import type { Host } from "./host.ts";
import {
  changeNode,
  enter,
  joinAddress,
  listNodes,
  singleUseToken,
  swarmInfo,
} from "./membership.ts";
import { checkOverlays } from "./overlay-check.ts";
import { packageFor, type Package } from "./package-choice.ts";
import { setUp, whenDpkgIsFree } from "./package.ts";
import {
  buildNotes,
  hostNotes,
  hostObstacles,
  missingPrerequisites,
  mountObstacles,
  needingWireguard,
  portObstacles,
  refuseObstacles,
  unreachableHost,
  type RemoteHostFacts,
  type Obstacle,
} from "./prerequisites.ts";
import { refuseUnsupportedNodes, releaseObstacles } from "./releases.ts";
import { about, type HostWork } from "./until.ts";

export interface AddOptions {
  /** Undefined keeps the role of a node that has joined before, and makes a new one a worker. */
  readonly role: "worker" | "manager" | undefined;
  readonly labels: Labels;
  /** An address or an interface; empty lets each node choose. */
  readonly advertiseAddr: string;
  readonly dockerSocket: boolean;
  readonly packages: readonly Package[];
  /** The machine of a manager of the swarm, from which the ports of the hosts can be tried too. */
  readonly managerHost?: Host | undefined;
  /** Without it, no prerequisites are installed. `isNeeded` is false if the hosts can join without them. */
  readonly mayInstall?: (plan: string, isNeeded: boolean) => Promise<boolean>;
}

interface Examined {
  readonly host: Host;
  readonly facts: RemoteHostFacts;
}

/** Tries the ports of the leader that a new node needs. Only a manager needs the one for Raft. */
async function pathObstacles(
  host: Host,
  manager: Api,
  { role }: AddOptions,
): Promise<readonly Obstacle[]> {
  const control = joinAddress(await listNodes(manager));
  const managers = role === "manager" ? await send(manager, "GET /skep/v1/managers") : [];
  const raft = managers.find(({ Addr }) => Addr === control)?.RaftAddr;
  const obstacles: Obstacle[] = [];
  for (const address of raft ? [control, raft] : [control]) {
    const target = splitHostPort(address);
    if ((await connectFailure(host, target)) === "") continue;
    const Cause = `it cannot connect to ${address}`;
    const Remedy = `open port ${target.port}/tcp in the manager's firewall`;
    obstacles.push({ Subject: host.destination, Cause, Remedy });
  }
  return obstacles;
}

/**
 * The UDP ports for overlay traffic: VXLAN's, WireGuard's or both. A new swarm encrypts with WireGuard. A manager of
 * Skep 0.6.0 cannot, and reports no `OverlayEncryption`, which therefore counts as "off".
 */
async function udpPortsOf(manager: Api | undefined): Promise<readonly number[]> {
  if (!manager) return [wireguardPort(undefined)];
  const { Cluster, OverlayEncryption = "off" } = await swarmInfo(manager);
  return [
    ...(OverlayEncryption === "on" ? [] : [Cluster?.DataPathPort ?? DEFAULTS.dataPathPort]),
    ...(OverlayEncryption === "off" ? [] : [wireguardPort(Cluster?.DataPathPort)]),
  ];
}

/** A node that has failed, as after its removal from the swarm, cannot join until it has left. */
async function failedMemberObstacles({ swarmd, destination }: Host): Promise<readonly Obstacle[]> {
  const info = await swarmInfo(swarmd).catch(onCode(undefined, "unavailable"));
  if (info?.LocalNodeState !== "error") return [];
  const Cause = info.Error || "the node has failed";
  return [{ Subject: destination, Cause, Remedy: "on that host: swarm doctor" }];
}

async function obstaclesOf(
  { host, facts }: Examined,
  manager: Api | undefined,
  options: AddOptions,
): Promise<readonly Obstacle[]> {
  const Subject = host.destination;
  const general = [
    ...hostObstacles(Subject, facts, packageFor(options.packages, facts) !== undefined),
    ...mountObstacles(Subject, facts),
    ...releaseObstacles(Subject, facts),
  ];
  if (facts.dockerSwarm !== "" && facts.dockerSwarm !== "inactive")
    return [
      ...general,
      { Subject, Cause: "it is in Docker's own swarm mode", Remedy: "swarm migrate plan" },
    ];
  if (facts.isMember) return [...general, ...(await failedMemberObstacles(host))];
  return [
    ...general,
    ...portObstacles(Subject, facts, {
      tcpPorts: options.role === "manager" || !manager ? [MANAGER_PORT] : [],
      udpPorts: await udpPortsOf(manager),
    }),
    ...(manager ? await pathObstacles(host, manager, options) : []),
  ];
}

async function firewallObstacles(
  work: HostWork,
  examined: readonly Examined[],
  manager: Api | undefined,
  { role, advertiseAddr, managerHost }: AddOptions,
): Promise<readonly Obstacle[]> {
  const peers = examined.map(({ host, facts }, index): Peer => {
    const isManager = role === "manager" || (!manager && index === 0);
    return { host, isManager, isMember: facts.isMember };
  });
  // A swarm whose manager does not run yet cannot tell its addresses and ports.
  if (peers.every(({ isMember }) => isMember) || (!manager && peers[0]?.isMember)) return [];
  // Include the manager's machine in the port checks only if a login there works. The hosts can join without one.
  if (managerHost && (await managerHost.run("printf yes").catch(onCode(""))))
    peers.push({ host: managerHost, isManager: true, isMember: true });
  const leader = manager ? splitHostPort(joinAddress(await listNodes(manager))).host : "";
  const udpPorts = await udpPortsOf(manager);
  return closedPorts(peers, { advertiseAddr, leader, udpPorts }, work.signal);
}

/** The `swarmd` of a host, if that runs and is a manager. */
async function managerOn({ swarmd }: Host): Promise<Api | undefined> {
  const info = await swarmInfo(swarmd).catch(onCode(undefined, "unavailable"));
  return info?.ControlAvailable ? swarmd : undefined;
}

/** One host after the other, because ssh may ask the user about each. Throws if one cannot join, and says what was `changed`. */
async function examine(
  work: HostWork,
  hosts: readonly Host[],
  given: Api | undefined,
  options: AddOptions,
  changed?: string,
): Promise<readonly Examined[]> {
  let manager = given;
  const examined: Examined[] = [];
  const obstacles: Obstacle[] = [];
  for (const host of hosts) {
    work.onStep("checking", host.destination);
    const found = await readFacts(host, () => work.clock.now());
    if (typeof found === "string") obstacles.push(unreachableHost(host.destination, found));
    else {
      // The first host may have created the swarm before, with other addresses and ports than it would choose now.
      if (host === hosts[0] && found.isMember) manager ??= await managerOn(host);
      const isPlain = manager && (await swarmInfo(manager)).OverlayEncryption === "off";
      const facts = isPlain ? found : needingWireguard(found);
      examined.push({ host, facts });
      // What no package can fix is refused before any is installed.
      const expected = options.mayInstall && !changed ? onceInstalled(facts) : facts;
      obstacles.push(...(await obstaclesOf({ host, facts: expected }, manager, options)));
    }
  }
  refuseObstacles(obstacles, changed);
  if (manager) refuseUnsupportedNodes(await listNodes(manager));
  refuseObstacles(await firewallObstacles(work, examined, manager, options), changed);
  return examined;
}

/** Installs the prerequisites that the hosts lack, if that is allowed. Returns whether it has. */
async function installMissing(
  work: HostWork,
  examined: readonly Examined[],
  { mayInstall }: AddOptions,
): Promise<boolean> {
  const lacking = examined.filter(({ facts }) => installCommand(facts) || buildxCommand(facts));
  if (!mayInstall || lacking.length === 0) return false;
  const plan = lacking.map(({ host, facts }) => {
    const start = facts.lacksEngine ? ", and start Docker" : "";
    const commands = [installCommand(facts), facts.lacksBuildx && buildxCommand(facts)];
    return `  ${host.destination}: ${commands.filter(Boolean).join(", ")}${start}`;
  });
  const isNeeded = lacking.some(
    ({ facts }) => facts.lacksEngine || missingPrerequisites(facts).length > 0,
  );
  if (!(await mayInstall(plan.join("\n"), isNeeded))) {
    if (!isNeeded) return false;
    throw failedPrecondition("nothing was changed: the hosts cannot join without these packages");
  }
  await forEach(lacking, work.signal, ({ host, facts }) => {
    work.onStep("installing packages", host.destination);
    const installing = whenDpkgIsFree(work, host, () => host.run(installScript(facts)));
    return about(host.destination, installing, "\nNext: install them there, and repeat this");
  });
  return true;
}

async function join(
  work: HostWork,
  host: Host,
  manager: Api,
  options: AddOptions,
): Promise<string> {
  const { role = "worker", labels, advertiseAddr: AdvertiseAddr } = options;
  const nodeId = await enter(work, host.swarmd, "join", async () => {
    work.onStep(`joining as a ${role}`, host.destination);
    return {
      ListenAddr: DEFAULTS.listenAddr,
      AdvertiseAddr,
      RemoteAddrs: [joinAddress(await listNodes(manager))],
      JoinToken: await singleUseToken(manager, role, labels),
    };
  });
  if (!(await listNodes(manager)).some(({ ID }) => ID === nodeId))
    throw new SwarmError("exists", "it is a node of another swarm. To leave that: swarm leave");
  await changeNode(work, manager, nodeId, (spec) => ({
    ...spec,
    Role: options.role ?? spec.Role,
    Labels: { ...spec.Labels, ...labels },
  }));
  return nodeId;
}

/**
 * Checks all hosts, and only then installs Skep and joins them. Without a `manager`, the first host creates the swarm.
 * Hosts that have joined before only get the role and the labels. Returns the id of each host's node.
 */
export async function addNodes(
  work: HostWork,
  hosts: readonly Host[],
  given: Api | undefined,
  options: AddOptions,
): Promise<readonly string[]> {
  let examined = await examine(work, hosts, given, options);
  // Some facts could not be read before: those of the engine, and without iproute2 the ports in use.
  if (await installMissing(work, examined, options))
    examined = await examine(work, hosts, given, options, "only packages were installed");
  for (const { host, facts } of examined)
    for (const { Subject, Cause, Remedy } of [hostNotes, buildNotes].flatMap((notesOf) =>
      notesOf(host.destination, facts),
    ))
      work.onWarning(`${Subject}: ${Cause}. Next: ${Remedy}`);
  await forEach(examined, work.signal, async (one) => {
    const { destination } = one.host;
    if (one.facts.installation === "none") work.onStep("installing Skep", destination);
    await about(destination, setUp(work, one.host, one.facts, options.packages));
    if (options.dockerSocket && !one.facts.hasDockerSocket)
      await about(destination, one.host.run("swarm install --docker-socket"));
  });
  const founder = given ? undefined : hosts[0];
  const manager = given ?? founder?.swarmd;
  if (!manager) return [];
  if (founder) {
    const body = (): Promise<object> => {
      work.onStep("creating the swarm", founder.destination);
      const AdvertiseAddr = options.advertiseAddr;
      return Promise.resolve({ ListenAddr: DEFAULTS.listenAddr, AdvertiseAddr });
    };
    await about(founder.destination, enter(work, manager, "init", body));
  }
  // Raft takes one new member at a time.
  const turns = new Limit(options.role === "manager" ? 1 : hosts.length);
  const nodeIds = await forEach(hosts, work.signal, (host) => {
    const own = host === founder ? ({ ...options, role: "manager" } as const) : options;
    return about(
      host.destination,
      turns.run(() => join(work, host, manager, own), work.signal),
    );
  });
  work.onStep("Testing overlay networks");
  await checkOverlays(work, manager, nodeIds);
  for (const { destination } of hosts) work.onStep("ready", destination);
  return nodeIds;
}
