/** Inspects a swarm and its hosts, and plans the migration. It changes nothing. */
import { send, type Api } from "../api.ts";
import { registryHeaders } from "../calls/pin-image.ts";
import { destinationsOf, type Logins } from "../hosts/destinations.ts";
import { readFacts } from "../hosts/facts.ts";
import { packageFor } from "../hosts/package-choice.ts";
import type { Host } from "../hosts/host.ts";
import { swarmInfo } from "../hosts/membership.ts";
import {
  hostNotes,
  hostObstacles,
  mountObstacles,
  needingWireguard,
  portObstacles,
  unreachableHost,
  type RemoteHostFacts,
  type Obstacle,
} from "../hosts/prerequisites.ts";
import { failedPrecondition, SwarmError } from "../../lib/errors.ts";
import { blockersOf } from "./core/findings.ts";
import { planImage } from "./core/images.ts";
import { planOf, type Plan } from "./core/plan.ts";
import {
  PRODUCT_NAMES,
  sourceOf,
  type MovedNode,
  type Product,
  type Snapshot,
} from "./core/snapshot.ts";
import { withoutFormerTeams } from "./core/translate.ts";
import { apiOf, type MoveModules } from "./move.ts";
import { GOSSIP_PORT, overlayPortObstacles, untriedDockerPort } from "./overlay-port.ts";
import { raftPortObstacles } from "./raft-port.ts";
import { readImages } from "./read-images.ts";
import { readNodes, readSwarm } from "./read-swarm.ts";
import { SIDE_PORT } from "./steps/nodes.ts";

export interface SurveyOptions {
  readonly target: Product;
  /** A manager of the swarm that is to move. */
  readonly from: Host;
  readonly logins: Logins;
  /** The names of the secrets that the user supplies. */
  readonly givenSecrets: readonly string[];
  /** Whether the services get the user's logins to registries. */
  readonly withRegistryAuth: boolean;
}

export interface Survey {
  readonly snapshot: Snapshot;
  readonly plan: Plan;
}

/** The kinds of swarm that a host is a node of. Throws if the host cannot be used. */
export async function swarmsOf(work: MoveModules, host: Host): Promise<readonly Product[]> {
  const facts = await readFacts(host, () => work.clock.now());
  if (typeof facts === "string") {
    const { Cause, Remedy } = unreachableHost(host.destination, facts);
    throw failedPrecondition(`${host.destination}: ${Cause}. Next: ${Remedy}`);
  }
  return [
    ...(facts.dockerSwarm !== "" && facts.dockerSwarm !== "inactive" ? ["docker" as const] : []),
    ...(facts.isMember ? ["skep" as const] : []),
  ];
}

/** The obstacles of a host, and its engine if that can be asked. */
async function examineHost(
  work: MoveModules,
  node: MovedNode,
  target: Product,
  isAlone: boolean,
): Promise<{
  readonly obstacles: readonly Obstacle[];
  readonly notes?: readonly Obstacle[];
  readonly engine?: Api;
}> {
  const Subject = `node ${node.hostname}`;
  const host = work.openHost(node.destination);
  const other = `name another way with --ssh ${node.hostname}=user@host`;
  const facts = await readFacts(host, () => work.clock.now());
  if (typeof facts === "string") {
    const found = unreachableHost(Subject, facts);
    return { obstacles: [{ ...found, Remedy: `${found.Remedy}. Or ${other}` }] };
  }
  const needed = target === "skep" && !isAlone ? needingWireguard(facts) : facts;
  const general = hostObstacles(Subject, needed, packageFor(work.packages, facts) !== undefined);
  if (facts.dockerSwarm === "") return { obstacles: general };
  const isInDocker = facts.dockerSwarm !== "inactive";
  const [isInOld, isInNew] =
    target === "skep" ? [isInDocker, facts.isMember] : [facts.isMember, isInDocker];
  if (!isInOld || (await swarmInfo(apiOf(host, sourceOf(target)))).NodeID !== node.id)
    return {
      obstacles: [{ Subject, Cause: `${node.destination} is another machine`, Remedy: other }],
    };
  const member = {
    Subject,
    Cause: `it is in a ${PRODUCT_NAMES[target]} swarm already`,
    Remedy: `continue a move with its --journal, or on that host: ${target === "skep" ? "" : "docker "}swarm leave --force`,
  };
  const udpPorts = target === "docker" ? [GOSSIP_PORT] : [];
  const ports = { tcpPorts: [...udpPorts, ...(isAlone ? [SIDE_PORT] : [])], udpPorts };
  return {
    obstacles: [
      ...general,
      ...(isInNew ? [member] : portObstacles(Subject, facts, ports)),
      ...(target === "docker"
        ? await engineObstacles(Subject, host.engine)
        : mountObstacles(Subject, facts)),
    ],
    notes: target === "skep" ? hostNotes(Subject, facts) : ipvsNotes(Subject, facts),
    engine: host.engine,
  };
}

function ipvsNotes(Subject: string, { hasIpvs }: RemoteHostFacts): readonly Obstacle[] {
  const Cause =
    "its kernel has no IPVS, which Docker needs for virtual addresses and the routing mesh";
  return hasIpvs ? [] : [{ Subject, Cause, Remedy: "install the kernel's module ip_vs" }];
}

async function engineObstacles(Subject: string, engine: Api): Promise<readonly Obstacle[]> {
  const info = await send(engine, "GET /info");
  const settings = [
    ...(info.LiveRestoreEnabled ? ["live-restore"] : []),
    ...(info.FirewallBackend?.Driver?.startsWith("nftables") ? ["firewall-backend"] : []),
  ];
  return settings.map((setting) => ({
    Subject,
    Cause: `Docker's swarm mode refuses the engine's setting ${setting}`,
    Remedy: "remove it from /etc/docker/daemon.json, and restart the engine",
  }));
}

/** Throws `failed-precondition` if `from` is no manager of the swarm that is to move. */
export async function survey(work: MoveModules, options: SurveyOptions): Promise<Survey> {
  const { target, from, logins, givenSecrets } = options;
  const source = sourceOf(target);
  const manager = apiOf(from, source);
  const self = (await swarmsOf(work, from)).includes(source) ? await swarmInfo(manager) : undefined;
  if (!self?.ControlAvailable)
    throw failedPrecondition(
      `${from.destination} is no manager of a ${PRODUCT_NAMES[source]} swarm: run this on one, or name one with --from`,
    );
  const nodes = await readNodes(
    manager,
    (listed) => new Map([...destinationsOf(listed, logins), [self.NodeID, from.destination]]),
  );
  const obstacles: Obstacle[] = [];
  const notes: Obstacle[] = [];
  const engines = new Map<string, Api>();
  // One after the other, because ssh may ask the user about each.
  for (const node of nodes.filter(({ state, os }) => state === "ready" && os === "linux")) {
    const found = await examineHost(work, node, target, nodes.length === 1);
    obstacles.push(...found.obstacles);
    notes.push(...(found.notes ?? []));
    if (found.engine) engines.set(node.hostname, found.engine);
  }
  const reached = nodes.filter(({ hostname }) => engines.has(hostname));
  if (target === "skep") obstacles.push(...(await raftPortObstacles(work, reached)));
  const snapshot = withoutFormerTeams(
    await readSwarm(manager, nodes, engines, work.signal),
    source,
  );
  const unknown = givenSecrets.find((name) => !snapshot.secrets.some(({ Name }) => Name === name));
  if (unknown !== undefined)
    throw new SwarmError(
      "not-found",
      `--secret names ${unknown}, but the swarm has no such secret`,
    );
  const { DataPathPort } = snapshot.cluster;
  obstacles.push(...(await overlayPortObstacles(work, reached, target, DataPathPort)));
  obstacles.push(...blockersOf(snapshot, target, givenSecrets));
  const registries = options.withRegistryAuth ? await work.readLogins() : undefined;
  // A credential helper that fails must do so before anything is changed.
  for (const { spec } of snapshot.services) await registryHeaders(spec, registries);
  if (target === "docker") {
    if (nodes.length > 1) notes.push(untriedDockerPort(DataPathPort));
    const images = (
      await readImages(snapshot.services, { skep: manager, engines }, registries, work.signal)
    ).map(planImage);
    obstacles.push(...images.flatMap((image) => image.blockers));
    notes.push(...images.flatMap((image) => image.notes));
  }
  return { snapshot, plan: planOf(snapshot, target, obstacles, notes) };
}
