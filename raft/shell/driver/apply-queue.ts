import { assert } from "../../../lib/assert.ts";
import type { Message } from "../../core/message.ts";
import type { Entry } from "../../core/types.ts";
import type { CommittedEntry } from "../../index.ts";
import type { FromDriver } from "./port.ts";

/** Maximum size of entries that the host may have applied without an acknowledgement. */
const UNACKNOWLEDGED_BYTES_MAX = 64 * 1024;

export interface ApplyHooks {
  post(message: FromDriver): void;
  /** Resolves when the commit index that covers the pushed entries is durable. */
  flush(): Promise<void>;
  /** Id of the proposal that this entry confirms; 0 = none. */
  confirmed(entry: Entry): number;
  /** Applies a configuration change when its turn has come. */
  applyConfChange(entry: Entry): void;
  deliver(messages: readonly Message[]): void;
}

/**
 * The apply thread of the asynchronous storage mode: passes committed entries to the host (the side that runs the state
 * machine), and releases the responses when the host has applied them. Configuration changes take effect at the same
 * moment, so that the configuration in force always matches the applied state.
 */
export class ApplyQueue {
  readonly #hooks: ApplyHooks;
  /** Resolves when everything pushed has been passed to the host; undefined while nothing is waiting. */
  #handing: Promise<void> | undefined;
  #unacknowledgedBytes = 0;
  readonly #pending: { readonly through: number; readonly message: Message }[] = [];

  constructor(hooks: ApplyHooks) {
    this.#hooks = hooks;
  }

  /** Takes a MsgStorageApply. A message with a configuration change waits until its commit index is durable. */
  push(message: Message): void {
    const changes = message.entries.some(({ type }) => type === "conf-change");
    if (!changes && !this.#handing) {
      this.#handOver(message);
      return;
    }
    const before = this.#handing ?? Promise.resolve();
    const handing = before
      .then(() => (changes ? this.#hooks.flush() : undefined))
      .then(() => this.#handOver(message))
      .finally(() => {
        if (this.#handing === handing) this.#handing = undefined;
      });
    this.#handing = handing;
  }

  /** Resolves when everything pushed so far has been passed to the host. */
  handed(): Promise<void> {
    return this.#handing ?? Promise.resolve();
  }

  /** The host has applied everything up to `through`. Returns the size of those entries in bytes. */
  acknowledge(through: number): number {
    let bytes = 0;
    while (this.#pending[0] && this.#pending[0].through <= through) {
      const { message } = this.#pending[0];
      this.#pending.shift();
      for (const entry of message.entries) {
        bytes += entry.data.length;
        if (entry.type === "conf-change") this.#hooks.applyConfChange(entry);
      }
      this.#hooks.deliver(message.responses);
    }
    this.#unacknowledgedBytes -= bytes;
    return bytes;
  }

  #handOver(message: Message): void {
    const last = message.entries.at(-1);
    assert(last, "an apply message has entries");
    const entries: CommittedEntry[] = [];
    const proposals: number[] = [];
    for (const entry of message.entries) {
      const proposal = this.#hooks.confirmed(entry);
      // Empty entries mark a new leader, and configuration changes are handled here: the host gets neither.
      if (entry.type !== "normal" || entry.data.length === 0) continue;
      entries.push({ index: entry.index, term: entry.term, data: entry.data });
      proposals.push(proposal);
    }
    for (const { data } of message.entries) this.#unacknowledgedBytes += data.length;
    const through = { index: last.index, term: last.term };
    this.#pending.push({ through: last.index, message });
    // The host answers proposers as it applies their entries; everything else waits for the acknowledgement.
    const prompt =
      entries.length < message.entries.length ||
      this.#unacknowledgedBytes > UNACKNOWLEDGED_BYTES_MAX;
    this.#hooks.post({ kind: "apply", entries, proposals, through, prompt });
  }
}
