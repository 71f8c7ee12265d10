/** What a manager needs to run from a golden state, on another machine and another day. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { systemClock, type Clock } from "../../lib/clock.ts";
import type { SavedMembership } from "../../node/state-dir.ts";
import type { Config, Secret, Service, Task } from "../../proto/generated.ts";
import { OWN_ADDRESS } from "../fakes/loopback.ts";
import { factsOf, type Release } from "./open-golden.ts";

export interface Objects {
  readonly service: readonly Service[];
  readonly config: readonly Config[];
  readonly secret: readonly Secret[];
  readonly task: readonly Task[];
}

const MINUTE_MS = 60_000;

/** A clock that starts a minute after `objects` were written, when no certificate had expired. */
export function clockAfter({ task }: Objects): Clock {
  const times = task.map(({ meta }) => meta?.updatedAtMs ?? 0);
  const offset = Math.max(...times) + MINUTE_MS - systemClock.now();
  return { ...systemClock, now: () => systemClock.now() + offset };
}

/** Gives the manager in `directory` this process's address and free ports. */
export async function move(directory: string): Promise<void> {
  const file = join(directory, "node.json");
  const saved = JSON.parse(await readFile(file, "utf8")) as SavedMembership;
  const address = { host: OWN_ADDRESS, port: 0 };
  const moved = { listen: address, advertise: address, dataPathAddr: OWN_ADDRESS, raftPort: 0 };
  await writeFile(file, JSON.stringify({ ...saved, ...moved }));
}

/** The objects in the manager's state `name`, as the release read them. */
export async function objectsOf(name: string, release: Release): Promise<Objects> {
  const facts = await factsOf(name, release);
  return (facts as { readonly manager: { readonly objects: Objects } }).manager.objects;
}
