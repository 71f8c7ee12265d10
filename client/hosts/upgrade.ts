/** Upgrades the nodes of a swarm, one at a time. */
import type { Api } from "../api.ts";
import { readHealth } from "../calls/health.ts";
import { readNode } from "../calls/nodes.ts";
import { nodeVersion } from "../../contract/views/node-versions.ts";
import { nodeName } from "../../contract/views/swarm.ts";
import type { Finding } from "../../contract/api/skep-types.ts";
import type { Node } from "../../contract/api/types.ts";
import { destinationsOf } from "./destinations.ts";
import type { Host } from "./host.ts";
import { listNodes, readiness, swarmInfo } from "./membership.ts";
import { confirmUnlockKey, examineNode, unlockNode, type NodeAccess } from "./node-hosts.ts";
import { missingPackage, packageFor, type Package } from "./package-choice.ts";
import { installPackage } from "./package.ts";
import { missingLibatomic, refuseObstacles, type Obstacle } from "./prerequisites.ts";
import { refuseUnsupportedNodes } from "./releases.ts";
import { about, until, type HostWork } from "./until.ts";
import { prepareEncryption, type UpgradedHost } from "./upgrade-encryption.ts";
import { portsToBeClosed } from "./upgrade-firewalls.ts";

export interface UpgradeOptions extends NodeAccess {
  readonly packages: readonly Package[];
  /** Called before any change, if firewalls would close published ports. It throws to stop the upgrade. */
  readonly confirmClosedPorts: (lines: readonly string[]) => Promise<void>;
}

interface Turn extends UpgradedHost {
  readonly pack: Package;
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
  packages: readonly Package[],
): Promise<Turn | Obstacle> {
  const facts = await examineNode(work, node, host);
  if ("Cause" in facts) return facts;
  const pack = packageFor(packages, facts);
  if (!pack) return missingPackage(nodeName(node), facts);
  if (facts.lacksLibatomic) return missingLibatomic(nodeName(node), facts);
  return { node, host, pack, facts };
}

async function brokenNow(manager: Api): Promise<readonly Finding[]> {
  return (await readHealth(manager, true)).Findings.filter(({ Level }) => Level === "broken");
}

/** Returns whether the node had another version. Findings with the `expected` codes do not stop it. */
async function upgradeNode(
  work: HostWork,
  manager: Api,
  { node, host, facts: { installation }, pack }: Turn,
  key: string,
  expected: readonly string[],
): Promise<boolean> {
  const before = await brokenNow(manager);
  const isNew = ({ Code, Subject }: Finding): boolean =>
    !expected.includes(Code) &&
    !before.some((old) => old.Code === Code && old.Subject.ID === Subject.ID);
  work.onStep("copying the package, and installing it unless that version runs", nodeName(node));
  const { OverlayEncryption: state } = await swarmInfo(manager);
  const mustEncrypt = state === "on" || state === "switching";
  const running = nodeVersion(node);
  const version = await installPackage(work, host, pack, installation, { running, mustEncrypt });
  const isChanged = version !== running;
  await until(work, async () => {
    await unlockNode(work, node, host, key);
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
  options: UpgradeOptions,
): Promise<number> {
  const nodes = (await listNodes(manager)).toSorted(
    (a, b) => rank(a) - rank(b) || nodeName(a).localeCompare(nodeName(b)),
  );
  refuseUnsupportedNodes(nodes);
  const destinations = destinationsOf(nodes, options.logins);
  const turns: Turn[] = [];
  const { key, obstacles: ofKey } = await confirmUnlockKey(manager, options);
  const obstacles = [...ofKey];
  for (const node of nodes) {
    const host = options.openHost(destinations.get(node.ID) ?? "");
    const found = await about(nodeName(node), examine(work, node, host, options.packages));
    if ("host" in found) turns.push(found);
    else obstacles.push(found);
  }
  refuseObstacles(obstacles);
  const closed = await portsToBeClosed(manager, turns);
  if (closed.length > 0) await options.confirmClosedPorts(closed);
  const isInterrupted = await prepareEncryption(work, manager, turns);
  let upgraded = 0;
  for (const turn of turns) {
    const subject = `the upgrade has stopped at ${nodeName(turn.node)}`;
    // Stopping halfway would leave the encrypted overlays interrupted.
    const expected = isInterrupted && turn !== turns.at(-1) ? ["node-unreachable"] : [];
    if (await about(subject, upgradeNode(work, manager, turn, key, expected))) upgraded++;
  }
  return upgraded;
}
