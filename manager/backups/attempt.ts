import type { Linked } from "../../lib/abort.ts";
import type { Clock } from "../../lib/clock.ts";
import { isSwarmError, messageOf, SwarmError } from "../../lib/errors.ts";
import type { Fields } from "../../proto/codec.ts";
import type {
  AccessInput,
  AccessOutput,
  DataOperation,
  WorkProgress,
} from "../../proto/generated.ts";
import type { Transaction } from "../store/transaction.ts";
import type { Client } from "../node-work/client.ts";
import { noInputs } from "../node-work/node-calls.ts";
import type { OperationTable } from "./operation-table.ts";

export const TEXT_CHARS_MAX = 1_000;

/** How long a transfer may make no progress. */
const STALL_MINUTES_MAX = 30;

/** The progress steps that take time, and so may hang. All other steps only report a result to the client. */
const LASTING_STEPS: ReadonlySet<string> = new Set([
  "command",
  "stop",
  "pause",
  "resume",
  "backup",
  "copy",
  "check-files",
  "restore",
  "start",
  "offsite-state",
  "offsite-image",
  "offsite-check",
  "offsite-repair",
]);

/** The steps of {@link LASTING_STEPS} in which a node sends data. They are aborted when they stall. */
const TRANSFERS: ReadonlySet<string> = new Set(["backup", "copy", "restore"]);

/** A failure after which the operation is not tried again. */
export class FinalFailure extends SwarmError {
  constructor(cause: unknown) {
    const { code, details } = isSwarmError(cause) ? cause : new SwarmError("internal", "");
    super(code, messageOf(cause), { cause, details });
  }
}

export function withWarning(known: string, message: string): string {
  if (known.includes(message)) return known;
  return (known === "" ? message : `${known}; ${message}`).slice(0, TEXT_CHARS_MAX);
}

interface Parts {
  readonly clock: Clock;
  readonly link: Linked;
  /** Undefined if nobody waits for the operation. */
  readonly client: Client | undefined;
  /** See {@link Attempt.mustFinish}. */
  readonly leaveClient: () => void;
}

/**
 * One attempt at a data operation, such as a backup or a restore. The work reports its progress here as it would to a
 * client, and the current step is stored in the operation, so that `swarm doctor` can show where it hangs.
 */
export class Attempt implements Client, AsyncDisposable {
  readonly signal: AbortSignal;
  readonly inputs: AsyncIterable<AccessInput>;
  /** Whether a user waits for this attempt. If not, a schedule began it, or it retries a failed attempt. */
  readonly hasClient: boolean;
  warning = "";
  readonly #id: string;
  readonly #table: OperationTable;
  readonly #parts: Parts;
  #stepKey = "";
  #isPausing = false;
  #stopped: readonly string[] = [];
  #writes: Promise<void> = Promise.resolve();
  #endStallWatch: () => void = () => {};

  constructor(id: string, table: OperationTable, parts: Parts) {
    this.signal = parts.link.signal;
    this.inputs = parts.client?.inputs ?? noInputs();
    this.hasClient = parts.client !== undefined;
    this.#id = id;
    this.#table = table;
    this.#parts = parts;
  }

  readonly send = (output: AccessOutput): Promise<void> =>
    this.#parts.client?.send(output) ?? Promise.resolve();

  readonly report = (progress: Fields<WorkProgress>): void => {
    const { clock, link, client } = this.#parts;
    const { step = "", subject = "", node = "", message = "" } = progress;
    client?.report(progress);
    if (step === "warning") this.warning = withWarning(this.warning, message);
    if (!LASTING_STEPS.has(step)) return;
    this.#endStallWatch();
    if (TRANSFERS.has(step)) {
      const text = `the data of ${subject} has not moved for ${STALL_MINUTES_MAX} minutes`;
      this.#endStallWatch = clock.after(STALL_MINUTES_MAX * 60_000, () =>
        link.abort(new SwarmError("deadline", text)),
      );
    }
    // While tasks are paused, the stored step stays "pause". That matters more to users than which volume is being read.
    if (step === "pause" || step === "resume") this.#isPausing = step === "pause";
    else if (this.#isPausing) return;
    const key = [step, subject, node].join("\0");
    if (key === this.#stepKey) return;
    this.#stepKey = key;
    if (step === "stop" || step === "pause") this.#stopped = [...this.#stopped, subject];
    this.#note({
      step,
      stepSubject: subject,
      stepNode: node,
      stepSinceMs: clock.now(),
      stopped: this.#stopped,
    });
  };

  /** Cancels the stall timer. A node that reports its activity is covered by the shorter timeout of `stall-watch.ts`. */
  readonly onActivity = (): void => this.#endStallWatch();

  /** Whether the user has disconnected. After {@link mustFinish}, that no longer aborts `signal`. */
  get hasClientLeft(): boolean {
    return this.#parts.client?.signal.aborted ?? false;
  }

  /** Detaches the operation from its client: it goes on if the client disconnects, and is retried after a failure. */
  mustFinish(): void {
    this.#parts.leaveClient();
  }

  /** Stores what `also` writes, together with the `result` of the attempt. Throws unless that is committed. */
  async record(
    also: (tx: Transaction) => void,
    result: Partial<DataOperation> = {},
  ): Promise<void> {
    await this.#writes;
    await this.#table.change(this.#id, (one) => ({ ...one, ...result }), this.signal, also);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#endStallWatch();
    if (this.warning !== "") this.#note({ warning: this.warning });
    await this.#writes;
  }

  /** Stores progress in the background. It is only informational, so the work neither waits for the write nor fails with it. */
  #note(fields: Partial<DataOperation>): void {
    const write = (): Promise<void> =>
      this.#table.change(this.#id, (one) => ({ ...one, ...fields }), this.signal);
    this.#writes = this.#writes.then(write).catch(() => {});
  }
}
