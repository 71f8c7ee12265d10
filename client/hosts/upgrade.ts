/** Upgrades the nodes of a swarm, one at a time. */
import type { Api } from "../api.ts";
import { readHealth } from "../calls/health.ts";
import { readNode } from "../calls/nodes.ts";
import { nodeVersion } from "../views/node-versions.ts";
import { nodeName } from "../views/swarm.ts";
import type { Finding } from "../../lib/docker-api/skep-types.ts";
import type { Node } from "../../lib/docker-api/types.ts";
import { destinationsOf, type Logins } from "./destinations.ts";
import { readFacts } from "./facts.ts";
import type { Host, OpenHost } from "./host.ts";
import { listNodes, readiness, swarmInfo } from "./membership.ts";
import { installPackage, packageObstacles, type Package } from "./package.ts";
import {
  refuseObstacles,
  unreachableHost,
  type Installation,
  type Obstacle,
} from "./prerequisites.ts";
import { about, until, type HostWork } from "./until.ts";

export interface UpgradeOptions {
  readonly pack: Package;
  readonly logins: Logins;
  readonly openHost: OpenHost;
}

interface Turn {
  readonly node: Node;
  readonly host: Host;
  readonly installation: Installation;
}

/** Managers first, and the leader last of them, so that leadership changes only once. */
function rank({ ManagerStatus }: Node): number {
  if (!ManagerStatus) return 2;
  return ManagerStatus.Leader ? 1 : 0;
}

async function examine(
  work: HostWork,
  node: Node,
  host: Host,
  pack: Package,
): Promise<Turn | readonly Obstacle[]> {
  const Subject = nodeName(node);
  const state = readiness(node);
  if (state !== true) return [{ Subject, Cause: state, Remedy: "swarm doctor" }];
  const facts = await readFacts(host, () => work.clock.now());
  if (typeof facts === "string") return [unreachableHost(Subject, facts)];
  const own = facts.isMember ? await host.run("swarm info --format '{{.Swarm.NodeID}}'") : "";
  if (own.trim() !== node.ID) {
    const Remedy = `name its address with --ssh ${Subject}=user@host`;
    return [{ Subject, Cause: `${host.destination} is another machine`, Remedy }];
  }
  const obstacles = packageObstacles(Subject, pack, facts.installation);
  return obstacles.length > 0 ? obstacles : { node, host, installation: facts.installation };
}

async function brokenNow(manager: Api): Promise<readonly Finding[]> {
  return (await readHealth(manager, true)).Findings.filter(({ Level }) => Level === "broken");
}

/** Returns whether the node had another version. */
async function upgradeNode(
  work: HostWork,
  manager: Api,
  { node, host, installation }: Turn,
  pack: Package,
): Promise<boolean> {
  const before = await brokenNow(manager);
  const isNew = ({ Code, Subject }: Finding): boolean =>
    !before.some((old) => old.Code === Code && old.Subject.ID === Subject.ID);
  work.onStep("copying and installing the package", nodeName(node));
  const version = await installPackage(work, host, pack, installation, nodeVersion(node));
  const isChanged = version !== nodeVersion(node);
  await until(work, async () => {
    const now = await readNode(manager, node.ID);
    if (nodeVersion(now) !== version)
      return `it has not come back with ${version}. See there: journalctl -u swarmd`;
    if (readiness(now) !== true) return readiness(now);
    const found = (await brokenNow(manager)).find(isNew);
    return !found || `${found.Cause} (${found.Evidence}). Next: ${found.Next}`;
  });
  work.onStep(isChanged ? `runs ${version}` : `runs ${version} already`, nodeName(node));
  return isChanged;
}

/**
 * Checks all nodes, and then upgrades each. The next one waits until it is back with the new version and nothing new is
 * broken. Returns the number of nodes that had another version.
 */
export async function upgradeNodes(
  work: HostWork,
  manager: Api,
  { pack, logins, openHost }: UpgradeOptions,
): Promise<number> {
  const nodes = (await listNodes(manager)).toSorted(
    (a, b) => rank(a) - rank(b) || nodeName(a).localeCompare(nodeName(b)),
  );
  const destinations = destinationsOf(nodes, logins);
  const turns: Turn[] = [];
  const obstacles: Obstacle[] = [];
  if ((await swarmInfo(manager)).Cluster?.Spec.EncryptionConfig?.AutoLockManagers)
    obstacles.push({
      Subject: "swarm",
      Cause: "managers are locked when they restart",
      Remedy: "swarm update --autolock=false, and turn it on again afterwards",
    });
  for (const node of nodes) {
    work.onStep("checking", nodeName(node));
    const host = openHost(destinations.get(node.ID) ?? "");
    const found = await about(nodeName(node), examine(work, node, host, pack));
    if ("host" in found) turns.push(found);
    else obstacles.push(...found);
  }
  refuseObstacles(obstacles);
  let upgraded = 0;
  for (const turn of turns) {
    const subject = `the upgrade has stopped at ${nodeName(turn.node)}`;
    if (await about(subject, upgradeNode(work, manager, turn, pack))) upgraded++;
  }
  return upgraded;
}
