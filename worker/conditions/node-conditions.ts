import type { BaseModules } from "../../lib/base-modules.ts";
import type { Cancel } from "../../lib/clock.ts";
import { CONDITIONS } from "../../contract/node-conditions.ts";
import { make } from "../../proto/codec.ts";
import type { NodeCondition } from "../../proto/generated.ts";
import { Damper, keyOf, type Observation } from "./damper.ts";

const CONDITIONS_MAX = 32;

/** Maximum length of a condition's evidence, in characters. */
const DETAIL_LENGTH_MAX = 400;

export type NodeConditionsModules = Pick<BaseModules, "clock" | "log">;

/** The conditions of this node. They stay the same while their causes last, so they cause no writes on the managers. */
export class NodeConditions {
  readonly #modules: NodeConditionsModules;
  readonly #damper = new Damper();
  readonly #sources = new Map<string, readonly Observation[]>();
  readonly #listeners = new Set<() => void>();
  #raised: ReadonlyMap<string, NodeCondition> = new Map();
  #cancel: Cancel | undefined;

  constructor(modules: NodeConditionsModules) {
    this.#modules = modules;
  }

  get list(): readonly NodeCondition[] {
    return [...this.#raised.values()];
  }

  /** Records all problems that `source` currently finds. They apply until its next call. */
  observe(source: string, observations: readonly Observation[]): void {
    this.#sources.set(source, observations);
    this.#settle();
  }

  /** Calls `listener` when {@link list} has changed; returns the unsubscriber. */
  onNews(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Cancels the timer. Call it when the sources have ended. */
  stop(): void {
    this.#cancel?.();
  }

  #settle(): void {
    const { clock, log } = this.#modules;
    this.stop();
    const nowMs = clock.monotonic();
    this.#damper.update([...this.#sources.values()].flat(), nowMs);
    const { dueAtMs, raised } = this.#damper;
    if (dueAtMs < Infinity) this.#cancel = clock.after(dueAtMs - nowMs, () => this.#settle());
    const before = this.#raised;
    this.#raised = new Map(
      raised
        .slice(0, CONDITIONS_MAX)
        .map((one) => [keyOf(one), before.get(keyOf(one)) ?? this.#conditionOf(one)]),
    );
    const begun = [...this.#raised].filter(([key]) => !before.has(key));
    const ended = [...before].filter(([key]) => !this.#raised.has(key));
    for (const [, { reason, subject, detail }] of begun)
      log.warn({ reason, subject, detail }, "the node has a condition");
    for (const [, { reason, subject }] of ended)
      log.info({ reason, subject }, "a condition of the node has ended");
    if (begun.length + ended.length > 0) for (const listener of this.#listeners) listener();
  }

  #conditionOf({ reason, subject = "", detail = "" }: Observation): NodeCondition {
    return make("NodeCondition", {
      type: CONDITIONS[reason].type,
      reason,
      subject,
      detail: detail.slice(0, DETAIL_LENGTH_MAX),
      sinceMs: this.#modules.clock.now(),
    });
  }
}
