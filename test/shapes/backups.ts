/** The operations and faults of shapes whose services have backup schedules. */
import { make } from "../../proto/codec.ts";
import type { SwarmWork } from "../../proto/generated.ts";
import { demand } from "../sim/violation.ts";
import type { History } from "./history.ts";
import { outage, type Action, type Choices } from "./operations.ts";
import { BACKUP_MINUTES, STACK } from "./shapes.ts";

/** By then, the leader knows that a node without power is down. */
const DOWN_MS = 15_000;
/** The leader looks at the schedules this often. */
const SCHEDULE_LOOK_MS = 10_000;
/** It is less than the shape's `skep.backup.timeout`. */
const LIVE_BACKUP_MAX_MS = 20_000;

/** The times at which the schedules are due, in the hour of `nowMs`. */
export function dueTimes(nowMs: number): readonly number[] {
  return BACKUP_MINUTES.map((minute) => new Date(nowMs).setUTCMinutes(minute, 0, 0));
}

/** Mostly the main service, which has several replicas and volumes. */
function serviceAt({ shape, main }: History, pick: number): string {
  const all = [main, ...Object.keys(shape.services)];
  return all[pick % all.length]!;
}

/** `swarm backup create` */
export async function backUp(history: History, service: string): Promise<boolean> {
  const backUpService = make("BackUpServiceWork", { service: `${STACK}_${service}` });
  return await history.command(`backup of ${service}`, ({ client }) =>
    client.work({ kind: "backUpService", backUpService }),
  );
}

/** Runs a command that may return `services` to their sets, and checks the volumes that it reports. */
function goBack(history: History, services: readonly string[], work: SwarmWork): Promise<boolean> {
  const { sets, oracle, cluster } = history;
  const { lastRow } = oracle;
  for (const service of services) sets.allowReturn(service);
  return history.command("", async ({ client }) => {
    await client.work(work);
    const report = /^Volume (\S+) is recovered on (\S+) from backup (\S+)\. /gm;
    const restored = [...client.lines.join("\n").matchAll(report)];
    demand(restored.length > 0 || work.kind === "recover", "not-restored", () => "no volume");
    for (const [, volume = "", host, id = ""] of restored) {
      const { disk } = cluster.nodes.find(({ hostname }) => hostname === host)!;
      sets.demandRestored(id, disk.volumes.get(volume) ?? [], lastRow);
    }
  });
}

/** `swarm backup restore` */
function restore(history: History, service: string): Promise<boolean> {
  const restoreService = make("RestoreServiceWork", { service: `${STACK}_${service}` });
  return goBack(history, [service], { kind: "restoreService", restoreService });
}

/** A fault that `begin` causes, until the function that it returns is called `lastsMs` later. */
function lasting(begin: (history: History, choices: Choices) => () => void): Action {
  return async (history, choices) => {
    const end = begin(history, choices);
    history.inBackground(() => history.cluster.sleep(choices.lastsMs).then(end));
    return true;
  };
}

export const BACKUP_OPERATIONS = {
  "backup create": (history, choices) =>
    history.interrupted(choices, () => backUp(history, serviceAt(history, choices.pick))),

  "backup restore": (history, choices) =>
    history.interrupted(choices, () => restore(history, serviceAt(history, choices.pick))),

  "scheduled backup": async (history, choices) => {
    const { cluster } = history;
    const dueMs = dueTimes(cluster.nowMs).find((atMs) => atMs > cluster.nowMs);
    if (dueMs === undefined) return false;
    await cluster.sleep(dueMs - cluster.nowMs);
    return history.interrupted(choices, () => cluster.sleep(2 * SCHEDULE_LOOK_MS).then(() => true));
  },

  "backup beside a hanging command": async (history, { pick }) => {
    const { cluster, oracle } = history;
    const startMs = cluster.nowMs;
    history.hangs++;
    const hanging = backUp(history, pick % 2 === 0 ? "db" : "cache");
    await cluster.sleep(1_000);
    const isDone = await backUp(history, "uploads");
    demand(
      cluster.nowMs - startMs < LIVE_BACKUP_MAX_MS || oracle.hadOutageSince(startMs),
      "backup-delayed",
      () => "the backup of uploads has waited for the command of another service",
    );
    const hasFailed = !(await hanging);
    history.hangs--;
    return isDone && hasFailed;
  },

  "backup recover": async (history, choices) => {
    let recovery = Promise.resolve(false);
    const lose = outage(["off"], ({ id, worker }) => {
      const work = { kind: "recover", recover: make("RecoverWork", { node: id }) } as const;
      const recover = (): Promise<boolean> =>
        goBack(history, Object.keys(history.shape.services), work);
      worker.crash(true);
      recovery = history.cluster.sleep(DOWN_MS).then(() => history.interrupted(choices, recover));
      return recovery;
    });
    await lose(history, choices);
    return recovery;
  },
} satisfies Record<string, Action>;

export const BACKUP_FAULTS = {
  "backup commands hang": lasting((history) => {
    history.hangs++;
    return () => history.hangs--;
  }),

  "a backup node's disk is full": lasting(({ cluster: { nodes } }, { pick }) => {
    // The manager is the first choice for the volumes of all other nodes.
    const full = [nodes.slice(0, 1), nodes.slice(0, 2), nodes][pick % 3]!;
    for (const { disk } of full) disk.fillers++;
    return () => full.forEach(({ disk }) => disk.fillers--);
  }),

  "the leader's disk is full": lasting(({ cluster, oracle, sets }) => {
    // Sets that are whole by now may have been recorded.
    sets.look();
    const end = oracle.begin("", "leaderless");
    cluster.raft.fillers++;
    return () => {
      cluster.raft.fillers--;
      end();
    };
  }),
} satisfies Record<string, Action>;
