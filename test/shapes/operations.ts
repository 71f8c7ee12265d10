/** What users do, and what goes wrong. To add an operation or a fault, add an entry to {@link OPERATIONS} or {@link FAULTS}. */
import { ifFound, send } from "../../client/api.ts";
import { setAvailability } from "../../client/calls/availability.ts";
import { editService } from "../../client/calls/edit-service.ts";
import { scaled } from "../../contract/views/mode.ts";
import type { Retrying } from "../../client/calls/read-modify-write.ts";
import { revisionBefore } from "../../contract/views/rollback-target.ts";
import { readService, revisionsIfKept, writeService } from "../../client/calls/services.ts";
import { loadStack } from "../../compose/load.ts";
import { rollBack } from "../api/roll-back.ts";
import type { StackWork } from "../../client/stack/steps.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import { Departure } from "../../proto/generated.ts";
import { userWork, type SimClient } from "./sim/client.ts";
import type { SimNode } from "./sim/node.ts";
import { rowsIn } from "./observed.ts";
import { demand } from "../sim/violation.ts";
import type { History, StepName } from "./history.ts";
import { qualityOf, serves, type Quality } from "./machines.ts";
import type { Event } from "./oracle.ts";
import { PROJECT, STACK } from "./shapes.ts";
import { startedSpec, stoppedSpec } from "../../contract/views/stopped.ts";
import { deployStack } from "../../client/stack/deploy.ts";

export interface Choices {
  /** Chooses the node or the replica. */
  readonly pick: number;
  /** How long a node stays away, or a priority service runs. */
  readonly lastsMs: number;
  /** A fault that strikes a backup, restore or recovery, after that many writes of the leader and requests to nodes. */
  readonly interruption?: { readonly name: StepName; readonly moment: number } | undefined;
}

/** Resolves when the command has returned, with whether it has succeeded. What it has begun may go on. */
export type Action = (history: History, choices: Choices) => Promise<boolean>;

/** What a user runs through the client library. */
export type Command = (
  work: StackWork & Retrying & { readonly client: SimClient },
) => Promise<unknown>;

/** `swarm stack deploy` */
export function deployment(
  stack: string,
  text: string,
  variables: Record<string, string>,
): Command {
  const files = [{ path: "compose.yaml", bytes: Buffer.from(text) }];
  const options = { stack, variables, directory: PROJECT, profiles: [], readFile: () => undefined };
  return (work) => deployStack(work, loadStack(files, options), { resolveImage: "never" });
}

/** It needs nearly all the memory of its node. */
const URGENT = `
services:
  report:
    image: report:1
    deploy:
      labels: { skep.priority: "100" }
      placement: { constraints: ["node.id==\${NODE}"] }
      resources: { reservations: { memory: 7500M } }`;

const update =
  (quality: Quality): Action =>
  (history) =>
    history.deploy(quality);

const drain =
  (isForced: boolean): Action =>
  async (history, { pick }) => {
    const { id } = history.node(pick, history.cluster.nodes);
    const events: readonly Event[] = isForced ? ["vacated", "forced"] : ["vacated"];
    const end = history.oracle.begin(id, ...events);
    history.drained.push({ id, end });
    return history.command(id, (work) =>
      setAvailability(work.api, id, "drain", work, isForced).catch((error: unknown) => {
        // After other errors, the node may be drained all the same.
        if (isSwarmError(error) && error.message.includes("was not drained")) end();
        throw error;
      }),
    );
  };

/** Takes a worker away with `leave`, and brings it back `lastsMs` later. */
export function outage(
  events: readonly Event[],
  leave: (node: SimNode, history: History) => unknown,
): Action {
  return async (history, { pick, lastsMs }) => {
    const { cluster, oracle, away } = history;
    const present = cluster.nodes.slice(1).filter((one) => !away.has(one));
    if (present.length === 0) return false;
    const node = history.node(pick, present);
    history.log(`  ${node.id}`);
    away.add(node);
    const end = oracle.begin(node.id, ...events);
    history.inBackground(async () => {
      await leave(node, history);
      await cluster.sleep(lastsMs);
      history.log(`${node.id} is back`);
      cluster.setCut(node.id, false);
      node.worker.start();
      away.delete(node);
      end();
    });
    return true;
  };
}

const depart =
  (departure: Departure) =>
  ({ worker }: SimNode): Promise<void> =>
    new Promise((resolve) => worker.stop(departure, resolve));

const changeLeader =
  (isKilled: boolean): Action =>
  async (history) => {
    if (history.isElecting) return false;
    const end = history.oracle.begin("", "leaderless");
    history.isElecting = true;
    await history.cluster.changeLeader(isKilled);
    history.isElecting = false;
    end();
    return true;
  };

export const OPERATIONS = {
  update: update("good"),
  "update to a missing image": update("missing"),
  "update to a release that crashes": update("crashes"),
  "update with a failing migration": update("unmigratable"),

  "stack rollback": (history) => history.rewriting("", ({ api }) => rollBack(api, STACK)),

  "service rollback": (history) =>
    history.rewriting("", async ({ api }) => {
      const service = await readService(api, history.nameOf(history.main));
      // As in Docker, a second rollback may return to the release that the user has just given up, and at full speed.
      if (service.UpdateStatus?.State?.startsWith("rollback")) return;
      await writeService(api, service, service.Spec, {
        rollback: revisionBefore(service, await revisionsIfKept(api, service.ID)),
      });
    }),

  scale: (history) => {
    const [usual, other = usual] = history.shape.services[history.main]!.replicas;
    const replicas = history.replicas === usual ? other : usual;
    if (replicas < history.replicas) history.oracle.forgetVictims();
    history.replicas = replicas;
    history.wasScaled = true;
    return history.rewriting(`to ${replicas}`, (work) =>
      editService(work.api, history.nameOf(history.main), (spec) => scaled(spec, replicas), work),
    );
  },

  "restart with --force": (history) => {
    history.releases.push(...history.releases.filter((one) => qualityOf(one) !== "good").slice(-1));
    return history.command("", (work) =>
      editService(
        work.api,
        history.nameOf(history.main),
        ({ TaskTemplate: task, ...spec }) => ({
          ...spec,
          TaskTemplate: { ...task, ForceUpdate: (task.ForceUpdate ?? 0) + 1 },
        }),
        work,
      ),
    );
  },

  "stop and start": async (history, { lastsMs }) => {
    const name = history.nameOf(history.main);
    // A start tries a bad release again.
    history.releases.push(...history.releases.filter((one) => qualityOf(one) !== "good").slice(-1));
    const end = history.oracle.begin(history.main, "stopped", "halted");
    const isDone = await history.command("", (work) =>
      editService(work.api, name, (spec) => stoppedSpec(spec), work),
    );
    await history.cluster.sleep(lastsMs);
    // An edit may have taken the service out of the project.
    await history.insist("start", (work) =>
      ifFound(editService(work.api, name, startedSpec, work)),
    );
    end();
    return isDone;
  },

  drain: drain(false),
  "drain with --force": drain(true),

  activate: async (history) => {
    const { id } = history.drained[0] ?? history.cluster.nodes[0]!;
    const isDone = await history.command(id, (work) =>
      setAvailability(work.api, id, "active", work),
    );
    if (!isDone) return false;
    for (const one of history.drained) if (one.id === id) one.end();
    history.drained = history.drained.filter((one) => one.id !== id);
    return true;
  },

  reboot: outage(["vacated", "forced", "off"], depart(Departure.SHUTDOWN)),
  "restart of swarmd": outage(["silent"], depart(Departure.RESTART)),

  rebalance: (history) =>
    history.command("", ({ api }) => send(api, "POST /skep/v1/services/rebalance", { body: {} })),

  preemption: async (history, { pick, lastsMs }) => {
    const { id } = history.node(pick, history.cluster.nodes);
    const stack = `urgent${history.lines.length}`;
    const end = history.oracle.begin(id, "claimed");
    const isDone = await history.command(id, deployment(stack, URGENT, { NODE: id }));
    history.inBackground(async () => {
      await history.cluster.sleep(lastsMs);
      await history.insist(`rm ${stack}`, ({ api }) =>
        ifFound(send(api, "DELETE /services/:id", { id: `${stack}_report` })),
      );
      end();
    });
    return isDone;
  },

  move: async (history, { pick }) => {
    const program = history.program(pick, serves);
    if (!program) return false;
    const { service, body, node, storages } = program;
    const move = make("MoveWork", { service: history.nameOf(service), slot: body.task.slot });
    const isLeaving = storages.some(({ source, isShared }) => !isShared && source.startsWith("/"));
    const end = isLeaving ? history.oracle.begin(node.id, "vacated") : undefined;
    return history
      .stopping(service, program.replica, ({ client }) => client.work({ kind: "move", move }))
      .finally(end);
  },

  backup: async (history, { pick }) => {
    const program = history.program(pick, (one) => serves(one) && one.storages.length > 0);
    if (!program) return false;
    const { source, disk } = program.storages[pick % program.storages.length]!;
    const rows = disk.get(source) ?? [];
    const backup = userWork(source, program.node.id, { stop: true });
    return history.stopping(program.service, source, async ({ client }) => {
      await client.work({ kind: "backup", backup });
      const saved = new Set(rowsIn(Buffer.concat(client.received)));
      demand(
        rows.every((row) => saved.has(row)),
        "row-lost",
        () => `the backup of ${source} lacks rows`,
      );
    });
  },
} satisfies Record<string, Action>;

export const FAULTS = {
  "a task crashes": async (history, { pick }) => {
    const program = history.program(pick, ({ body }) => body.running);
    program?.node.worker.programs.end(program.body, { code: 139, error: "" });
    return program !== undefined;
  },
  "a node loses power": outage(["off", "lost"], ({ worker }) => worker.crash(true)),
  "a node loses power and is evicted": outage(["off", "lost"], async ({ id, worker }, history) => {
    worker.crash(true);
    await history.cluster.sleep(8_000);
    await history.command(`evict ${id}`, ({ api }) =>
      send(api, "POST /skep/v1/nodes/evict", { body: { Nodes: [id] } }),
    );
  }),
  "a node is silent": outage(["silent", "lost"], ({ id }, { cluster }) => cluster.setCut(id, true)),
  "the leader steps down": changeLeader(false),
  "the leader is killed": changeLeader(true),
} satisfies Record<string, Action>;

export type OperationName = keyof typeof OPERATIONS;
