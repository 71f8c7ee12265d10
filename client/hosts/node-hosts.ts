/** What the commands share that restart the nodes of a swarm, one at a time. */
import { send, type Api } from "../api.ts";
import { nodeName } from "../../contract/views/swarm.ts";
import type { Node } from "../../contract/api/types.ts";
import type { Logins } from "./destinations.ts";
import { readFacts } from "./facts.ts";
import type { Host, OpenHost } from "./host.ts";
import { readiness, swarmInfo } from "./membership.ts";
import { unreachableHost, type Obstacle, type RemoteHostFacts } from "./prerequisites.ts";
import type { HostWork } from "./until.ts";

/** How a command gets to the nodes' machines. */
export interface NodeAccess {
  /** Called once, if the swarm has autolock. */
  readonly askUnlockKey: () => Promise<string>;
  readonly logins: Logins;
  readonly openHost: OpenHost;
}

/** The facts of a node's machine, if the node is ready and `host` is that machine. */
export async function examineNode(
  work: HostWork,
  node: Node,
  host: Host,
): Promise<RemoteHostFacts | Obstacle> {
  const Subject = nodeName(node);
  work.onStep("checking", Subject);
  const state = readiness(node);
  if (state !== true) return { Subject, Cause: state, Remedy: "swarm doctor" };
  const facts = await readFacts(host, () => work.clock.now());
  if (typeof facts === "string") return unreachableHost(Subject, facts);
  const own = facts.isMember ? await host.run("swarm info --format '{{.Swarm.NodeID}}'") : "";
  if (own.trim() === node.ID) return facts;
  const Remedy = `name its address with --ssh ${Subject}=user@host`;
  return { Subject, Cause: `${host.destination} is another machine`, Remedy };
}

/** The swarm's unlock key, which is empty without autolock, and an obstacle unless the user has it. */
export async function confirmUnlockKey(
  manager: Api,
  { askUnlockKey }: NodeAccess,
): Promise<{ readonly key: string; readonly obstacles: readonly Obstacle[] }> {
  const hasAutolock = (await swarmInfo(manager)).Cluster?.Spec.EncryptionConfig?.AutoLockManagers;
  const key = hasAutolock ? (await send(manager, "GET /swarm/unlockkey")).UnlockKey : "";
  // Although the key can be read here, the user must prove to have it: if the command is interrupted, a restarted
  // manager stays locked.
  if (!hasAutolock || (await askUnlockKey()).trim() === key) return { key, obstacles: [] };
  const obstacle = {
    Subject: "swarm",
    Cause: "managers are locked when they restart, and the current unlock key was not given",
    Remedy: "store the key that swarm unlock-key prints, and enter it or pass it on standard input",
  };
  return { key, obstacles: [obstacle] };
}

export async function unlockNode(
  work: HostWork,
  node: Node,
  host: Host,
  UnlockKey: string,
): Promise<void> {
  if (!UnlockKey || !node.ManagerStatus) return;
  if ((await swarmInfo(host.swarmd)).LocalNodeState !== "locked") return;
  work.onStep("unlocking", nodeName(node));
  await send(host.swarmd, "POST /swarm/unlock", { body: { UnlockKey } });
}
