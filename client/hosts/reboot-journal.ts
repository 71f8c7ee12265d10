/** The progress of `swarm node reboot`. It is a label of the swarm, so any client can continue after an interruption. */
import { send, type Requests } from "../api.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import type { Baseline } from "./availability.ts";

const LABEL = "skep-reboot";

/** A node that may have been disturbed, and is not known to have recovered. */
export interface Turn {
  readonly nodeId: string;
  readonly before: Baseline;
  /**
   * The machine's boot id before the reboot, and the tasks that the reboot ends. Absent while the user's command runs.
   */
  readonly boot?: { readonly id: string; readonly taskIds: readonly string[] };
}

export interface Progress {
  /** A digest of what the user has asked for. */
  readonly request: string;
  /** When it was written, in milliseconds since the epoch. */
  readonly atMs: number;
  /** The ids of the nodes that are done. */
  readonly done: readonly string[];
  readonly turn?: Turn | undefined;
}

export class RebootJournal {
  readonly #manager: Requests;
  /** The value of the swarm's label as this run has last seen it. */
  #text: string | undefined;

  constructor(manager: Requests) {
    this.#manager = manager;
  }

  /** What an unfinished run has left. Works without a quorum. */
  async read(): Promise<Progress | undefined> {
    this.#text = (await send(this.#manager, "GET /swarm")).Spec.Labels?.[LABEL];
    return this.#text === undefined ? undefined : (JSON.parse(this.#text) as Progress);
  }

  /** Stores or removes the progress. Idempotent. Throws `failed-precondition` if another run has written since. */
  async write(progress: Progress | undefined): Promise<void> {
    const text = progress && JSON.stringify(progress);
    const query = { consistency: "linearizable" } as const;
    const { Spec, Version } = await send(this.#manager, "GET /swarm", { query });
    const { [LABEL]: stored, ...others } = Spec.Labels ?? {};
    if (stored !== text) {
      if (stored !== this.#text)
        throw failedPrecondition("another swarm node reboot has taken over", {
          details: { reason: "taken-over" },
        });
      const body = { ...Spec, Labels: text === undefined ? others : { ...others, [LABEL]: text } };
      await send(this.#manager, "POST /swarm/update", { query: { version: Version.Index }, body });
    }
    this.#text = text;
  }
}
