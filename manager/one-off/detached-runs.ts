/**
 * One-off tasks that go on without a client. Only the leader's first attachment starts such a container, so the command
 * runs at most once: a task that replaces it is never started.
 */
import { DETACHED_LABEL, DETACHED_RM_LABEL } from "../../contract/api/labels.ts";
import { unavailable } from "../../lib/errors.ts";
import { labelOf, nameOf, withLabel } from "../../model/owner.ts";
import { hasEnded, stateOf } from "../../model/task-state.ts";
import type { Call } from "../../proto/call.ts";
import { TaskState, type ExecAsk, type Service, type Task } from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import type { Controller } from "../store/controller.ts";
import { Isolation, type IsolationModules } from "../store/isolation.ts";
import type { Store } from "../store/store.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";
import { isDetachedRun } from "../node-work/leases.ts";
import type { Client } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";

export interface Detaching {
  readonly task: Task;
  readonly ask: ExecAsk;
  /** The name of the service that it is a run of. */
  readonly original: string;
  readonly removesFailed: boolean;
  /** For the client's standard error; empty for none. */
  readonly warning: string;
}

async function start(
  { task, ask }: Detaching,
  { nodes }: DataModules,
  signal: AbortSignal,
): Promise<void> {
  const request = { kind: "attach", attach: ask, taskIds: [task.id] } as const;
  for await (const { kind } of nodes.ask(task.nodeId, request, signal))
    if (kind === "started") return;
  throw unavailable("the node did not report that the command has started");
}

/**
 * Starts the command, and lets it go on without the client. The labels that mark the run as detached are written last,
 * so a run whose client gets an error is still removed when its lease ends.
 */
export async function detach(
  run: Detaching,
  modules: DataModules,
  client: Client & Call,
): Promise<void> {
  await start(run, modules, client.signal);
  let name = "";
  await modules.store.update((tx) => {
    const service = tx.view.service.resolve(run.task.serviceId);
    const marked = service.spec && withLabel(service.spec, DETACHED_LABEL, run.original);
    const spec = marked && withLabel(marked, DETACHED_RM_LABEL, run.removesFailed ? "true" : "");
    tx.update("service", { ...service, spec });
    name = nameOf(service);
  }, client);
  await client.send({ kind: "started", started: true });
  if (run.warning) await client.send({ kind: "stderr", stderr: Buffer.from(run.warning) });
  await client.send({ kind: "stdout", stdout: Buffer.from(`${name}\n`) });
  await client.send({ kind: "exit", exit: 0 });
}

/**
 * Whether the run's service can be removed. A run that has failed stays with its logs, because nobody has seen its exit
 * status, unless the user asked for its removal.
 */
function isOver(view: StoreView, service: Service): boolean {
  // The removal of its stack has stopped the run, and removes it when all services of the stack have ended.
  if (service.intent) return false;
  const removesFailed = labelOf(service.spec, DETACHED_RM_LABEL) !== "";
  return [...view.task.by("service", service.id)].some((task) =>
    removesFailed ? hasEnded(task) : stateOf(task) === TaskState.COMPLETE,
  );
}

/** Removes the services of detached runs that are over. */
export class DetachedRuns implements Controller {
  readonly kinds = ["service", "task"] as const;
  readonly isolation: Isolation;
  readonly #store: Store;
  readonly #ids = new Set<string>();

  constructor(store: Store, modules: IsolationModules = {}) {
    this.#store = store;
    this.isolation = new Isolation({ loop: "detachedRuns", kind: "service" }, modules);
  }

  init(view: StoreView): void {
    for (const service of view.service.all()) if (isDetachedRun(service)) this.#ids.add(service.id);
  }

  mark(event: StoreEvent): void {
    if (event.kind === "service" && isDetachedRun(event.object)) this.#ids.add(event.object.id);
  }

  async act(signal: AbortSignal): Promise<undefined> {
    const { view } = this.#store;
    for (const id of this.#ids) if (!view.service.get(id)) this.#ids.delete(id);
    if (this.#overIn(view).length === 0) return undefined;
    await this.#store.update(
      (tx) => {
        for (const service of this.#overIn(tx.view)) tx.remove("service", service);
      },
      decidedBy("the end of a command", signal),
    );
    return undefined;
  }

  #overIn(view: StoreView): readonly Service[] {
    return [...this.#ids]
      .flatMap((id) => view.service.get(id) ?? [])
      .filter((service) => this.isolation.attempt(service.id, () => isOver(view, service)));
  }
}
