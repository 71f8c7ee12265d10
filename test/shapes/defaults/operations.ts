/** What users do to a database with default settings, besides the steps of ../operations.ts. All go through the `swarm` command. */
import { Departure } from "../../../proto/generated.ts";
import type { Choices } from "../operations.ts";
import type { SimNode } from "../sim/node.ts";
import type { DefaultsHistory } from "./history.ts";

type Action = (history: DefaultsHistory, choices: Choices) => Promise<boolean>;

/** By then, the leader knows that a node is down. */
const DOWN_MS = 15_000;
const RETRY_MS = 1_000;
/** In this time, the database writes rows that the backup lacks. */
const WRITING_MS = 3_000;

const drain =
  (...args: readonly string[]): Action =>
  (history, { pick }) => {
    const { id } = history.node(pick, history.cluster.nodes);
    history.drained.push({ id, end: () => {} });
    return history.swarm("node", ...args, id);
  };

const changeRole =
  (verb: "promote" | "demote"): Action =>
  (history, { pick }) => {
    const workers = history.cluster.nodes.slice(1);
    const managers = workers.filter((one) => history.isManager(one));
    const { id } = history.node(
      pick,
      verb === "demote" && managers.length > 0 ? managers : workers,
    );
    return history.swarm("node", verb, id);
  };

/** Takes a worker out of the swarm with `leave`. Its machine joins again `lastsMs` later, with the same disk. */
const joinAgain =
  (isLost: boolean, leave: (node: SimNode, history: DefaultsHistory) => unknown): Action =>
  async (history, { pick, lastsMs }) => {
    const { cluster, oracle, away } = history;
    const present = cluster.nodes
      .slice(1)
      .filter((one) => !away.has(one) && !history.isManager(one));
    if (present.length === 0) return false;
    const node = history.node(pick, present);
    away.add(node);
    const end = oracle.begin(node.id, isLost ? "lost" : "vacated", "off");
    await leave(node, history);
    await cluster.sleep(DOWN_MS);
    const isRemoved = await history.swarm("node", "rm", node.id);
    await cluster.sleep(lastsMs);
    node.worker.crash(true);
    cluster.setCut(node.id, false);
    // Skep refuses while a writer of shared storage may run there. By now, the user can say that none does.
    for (let isGone = isRemoved; !isGone; await cluster.sleep(RETRY_MS)) {
      await history.swarm("node", "evict", node.id);
      await history.swarm("node", "rm", node.id);
      isGone = !cluster.view.node.get(node.id);
    }
    history.drained = history.drained.filter(({ id }) => id !== node.id);
    await history.insist(`${node.hostname} joins again`, () => cluster.joinAgain(node));
    away.delete(node);
    end();
    return isRemoved;
  };

/** Mostly after a backup of its own, because few histories have had a night by then. */
const restore: Action = async (history, { pick }) => {
  if (pick % 4 !== 3) await history.backUp();
  await history.cluster.sleep(WRITING_MS);
  const demandRestored = history.rows.allowRestore();
  const isDone = await history.swarm("backup", "restore", history.subject);
  if (isDone) demandRestored();
  return isDone;
};

export const DEFAULT_OPERATIONS = {
  "node drain": drain("drain"),
  "node drain --with-data": drain("drain", "--with-data"),
  "node update --availability drain": drain("update", "--availability=drain"),
  promote: changeRole("promote"),
  demote: changeRole("demote"),

  "leave, and join again": joinAgain(
    false,
    ({ worker }) =>
      // A node that has writers leaves as it shuts down.
      new Promise<void>((resolve) => worker.stop(Departure.SHUTDOWN, resolve)),
  ),
  "node rm without power, and join again": joinAgain(true, ({ worker }) => worker.crash(true)),
  "node rm across a cut, and join again": joinAgain(true, ({ id }, { cluster }) =>
    cluster.setCut(id, true),
  ),

  night: (history) => history.passNight().then(() => true),
  "project backup": (history) => history.backUp(),

  "project restore": restore,

  "project restore, and undo": async (history, choices) => {
    const { rows, cluster } = history;
    if (!(await restore(history, choices))) return false;
    await cluster.sleep(choices.lastsMs);
    const demandUndone = rows.allowUndo();
    const isDone = await history.swarm("backup", "restore", "--undo", history.subject);
    if (isDone) demandUndone();
    return isDone;
  },
} satisfies Record<string, Action>;

/** The steps of ../operations.ts that go with these. */
export const BESIDE_DEFAULTS = [
  "update",
  "update to a missing image",
  "restart with --force",
  "scale",
  "stop and start",
  "activate",
  "reboot",
  "restart of swarmd",
  "rebalance",
] as const;

export type DefaultOperation = keyof typeof DEFAULT_OPERATIONS;
