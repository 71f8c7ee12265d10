import { linked, type Linked } from "../../lib/abort.ts";
import { DEFAULTS } from "../../contract/defaults.ts";
import { messageOf, SwarmError } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { NS_PER_MS } from "../../lib/units.ts";
import { afterAwake } from "../../lib/stalls.ts";
import { serves } from "../../model/task-state.ts";
import { make } from "../../proto/codec.ts";
import type { AccessOutput, Task } from "../../proto/generated.ts";
import { type Client, warn } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { Feed } from "../node-work/node-calls.ts";
import type { PlacedVolume } from "../volumes/records/copy-draft.ts";
import { mustStayAvailable, replicaName } from "../volumes/replicas.ts";

/**
 * How long the leader waits for the node to resume the tasks, and to remove the clones that it made of their volumes.
 */
const END_MS_MAX = 300_000;

export interface PauseOptions {
  /** The longest allowed pause; 0 = the default. */
  readonly limitNs: number;
  /** Whether the node may copy the volumes aside to shorten the pause. See `FreezeWork`. */
  readonly mayCopy: boolean;
}

/** Replicas on one node that are paused for a backup. Their node resumes them on disposal at the latest. */
export class PausedReplicas implements Disposable {
  /** Whether the node may have paused the tasks at some time. */
  hasAsked = false;
  readonly #modules: DataModules;
  readonly #client: Client;
  readonly #session: Linked;
  readonly #feed = new Feed();
  #outputs: AsyncIterator<AccessOutput> | undefined;
  readonly #forceFlags: string;
  /** The tasks that are paused now. */
  #tasks: readonly Task[] = [];

  /** @param forceFlags the flags that an error suggests if the pause would make a service unavailable */
  constructor(modules: DataModules, client: Client, forceFlags: string) {
    this.#forceFlags = forceFlags;
    this.#modules = modules;
    this.#client = client;
    this.#session = linked(client.signal);
  }

  get isPaused(): boolean {
    return this.#tasks.length > 0;
  }

  /**
   * Pauses `tasks`, so that `volumes` can be read in a consistent state. Returns the freeze ID that reads must name;
   * undefined if there are no tasks.
   */
  async pause(
    tasks: readonly Task[],
    volumes: readonly PlacedVolume[],
    { limitNs, mayCopy }: PauseOptions,
  ): Promise<string | undefined> {
    const { store, nodes, random } = this.#modules;
    const [first] = tasks;
    if (!first) return undefined;
    mustStayAvailable(this.#modules, tasks, this.#forceFlags);
    const serviceIds = [...new Set(tasks.map(({ serviceId }) => serviceId))];
    const isServedElsewhere = (serviceId: string): boolean =>
      [...store.view.task.by("service", serviceId)]
        .filter((other) => !tasks.some(({ id }) => id === other.id))
        .some((other) => serves(other, (id) => store.view.node.get(id)));
    const freeze = make("FreezeWork", {
      id: newId(random),
      serviceId: first.serviceId,
      otherServiceIds: serviceIds.slice(1),
      runtime: volumes[0]?.volume.runtime ?? "",
      volumes: volumes.map(({ volume }) => volume.name),
      mayCopy,
      limitNs: limitNs || DEFAULTS.backupPauseMs * NS_PER_MS,
      // If no other replica can answer, waiting is better for clients than being refused.
      keepsTraffic: !serviceIds.every(isServedElsewhere),
    });
    const begin = (): void => {
      this.#tasks = tasks;
      this.#report("pause");
      this.hasAsked = true;
    };
    const node = nodes.nameOf(first.nodeId);
    if (!mayCopy) begin();
    else this.#client.report({ step: "backup", subject: freeze.volumes.join(", "), node });
    const { signal } = this.#session;
    const end = { nodeId: first.nodeId, work: { kind: "freeze", freeze } } as const;
    this.#outputs = nodes.outputs(end, signal, this.#feed.inputs(signal))[Symbol.asyncIterator]();
    let answer = await this.#outputs.next();
    const isPrepared =
      answer.value?.kind === "progress" && answer.value.progress.step === "prepared";
    // Check availability again: other replicas may have failed while the node copied the volumes aside.
    if (isPrepared) mustStayAvailable(this.#modules, tasks, this.#forceFlags);
    if (mayCopy) begin();
    if (isPrepared) {
      await this.#feed.put(Buffer.from("pause"), signal);
      answer = await this.#outputs.next();
    }
    if (answer.done || answer.value.kind !== "progress")
      throw new SwarmError("internal", `node ${node} has paused nothing`);
    if (answer.value.progress.step === "resume") this.#reportResume();
    return freeze.id;
  }

  /** Waits until the tasks run again. A failure is only a warning: the backup is complete, and the node keeps trying. */
  async resume(): Promise<void> {
    if (!this.#outputs) return;
    const cancel = afterAwake(this.#modules.clock, END_MS_MAX, () =>
      this.#session.abort(new SwarmError("deadline", "its node does not answer")),
    );
    try {
      this.#reportResume();
      this.#feed.end();
      while (!(await this.#outputs.next()).done);
    } catch (error) {
      this.#client.signal.throwIfAborted();
      warn(this.#client, `the end of the pause was not confirmed: ${messageOf(error)}`);
    } finally {
      cancel();
    }
  }

  [Symbol.dispose](): void {
    this.#reportResume();
    this.#session.abort();
    this.#session[Symbol.dispose]();
    this.#outputs?.return?.().catch(() => {});
  }

  #reportResume(): void {
    this.#report("resume");
    this.#tasks = [];
  }

  #report(step: "pause" | "resume"): void {
    for (const task of this.#tasks) {
      const node = this.#modules.nodes.nameOf(task.nodeId);
      this.#client.report({ step, subject: replicaName(task), node });
    }
  }
}
