/** The pauses of a simulated node. Its disk has no reflinks, so tasks stay paused while their volumes are read. */
import { SwarmError } from "../../../lib/errors.ts";
import { NS_PER_MS } from "../../../lib/units.ts";
import { make } from "../../../proto/codec.ts";
import type { AccessOutput, FreezeWork } from "../../../proto/generated.ts";
import type { Body } from "../../sim/cluster/machine.ts";
import type { SimWorker } from "../../sim/cluster/worker.ts";
import type { Work } from "./disk.ts";
import { volumesOf } from "./mounts.ts";

interface Freeze {
  readonly bodies: readonly Body[];
  /** False once the limit has passed, the request was cancelled or the agent has ended. */
  readonly isHeld: () => boolean;
}

/** A task that is told to stop is resumed first. */
const isStill = ({ running, phase }: Body): boolean => running && phase !== "stops";

export class SimFreezes {
  readonly #open = new Map<string, Freeze>();

  isPaused(body: Body): boolean {
    for (const { bodies, isHeld } of this.#open.values())
      if (bodies.includes(body) && isStill(body) && isHeld()) return true;
    return false;
  }

  /** Throws unless the tasks of the freeze have been paused all the time until now. */
  verify(id: string): void {
    const freeze = this.#open.get(id);
    if (!freeze?.isHeld() || !freeze.bodies.every(isStill))
      throw new SwarmError("aborted", "the pause was interrupted");
  }

  async *hold(request: FreezeWork, worker: SimWorker, work: Work): AsyncIterable<AccessOutput> {
    await work.pause();
    const { id, serviceId, otherServiceIds, volumes, limitNs } = request;
    const bodies = [...worker.programs.bodies.values()].filter(
      ({ task, running }) =>
        running &&
        [serviceId, ...otherServiceIds].includes(task.serviceId) &&
        volumesOf(task).some((name) => volumes.includes(name)),
    );
    const { lane, clock } = worker;
    const untilMs = clock.now + limitNs / NS_PER_MS;
    const isHeld = (): boolean =>
      clock.now < untilMs && !work.signal.aborted && worker.lane === lane;
    this.#open.set(id, { bodies, isHeld });
    try {
      yield { kind: "progress", progress: make("WorkProgress", { step: "pause" }) };
      for await (const _ of work.input);
    } finally {
      this.#open.delete(id);
    }
  }
}
