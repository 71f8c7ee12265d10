/** Lists the volumes of this node, for users and for the leader's records. */
import { sleep } from "../../lib/clock.ts";
import { messageOf } from "../../lib/errors.ts";
import { isAnonymousName } from "../../contract/local-volume.ts";
import type { BaseModules } from "../../lib/base-modules.ts";
import type { Random } from "../../lib/random.ts";
import { highestOf } from "../../model/data/volume-generations.ts";
import { generationsDigest, volumesDigest } from "../../proto/volumes-digest.ts";
import { make } from "../../proto/codec.ts";
import type { HeartbeatRequest, ListVolumesWork, NodeVolume } from "../../proto/generated.ts";
import type { StoredVolume, VolumeStore } from "../runtime/node-data.ts";
import { isKnownEmpty, listSettled } from "../runtime/volume-swap.ts";
import { generationsOf } from "./generation.ts";
import { thisHostsPaths } from "./host-paths.ts";
import { instanceIdOf } from "./instance-id.ts";
import { BATCH_MAX, measureEach, UNMEASURED } from "./volume-measures.ts";

/** Pause between scans for changes; extended so that scanning takes at most 1 % of the time. */
const LOOK_PERIOD_MS = 10_000;
const PAUSE_PER_LOOK = 100;
const LOOK_PERIOD_MAX_MS = 120_000;

async function contentOf(
  volume: StoredVolume,
  random: Random,
): Promise<Pick<NodeVolume, "isEmpty" | "instanceId">> {
  const hasNothing = await isKnownEmpty(volume.source ?? volume.path);
  const path = isAnonymousName(volume.name) ? "" : volume.path;
  return { isEmpty: hasNothing, instanceId: await instanceIdOf(path, hasNothing, random) };
}

function bindsShare({ boundDir }: StoredVolume): boolean {
  return boundDir ? thisHostsPaths.networkTest()(boundDir) : false;
}

export async function listVolumes(
  { name, withSizes }: Pick<ListVolumesWork, "name" | "withSizes">,
  stores: readonly VolumeStore[],
  random: Random,
  signal: AbortSignal,
): Promise<readonly NodeVolume[]> {
  const all: NodeVolume[] = [];
  for (const store of stores) {
    const stored = await listSettled(name, { store, signal });
    for (let from = 0; from < stored.length; from += BATCH_MAX) {
      const batch = stored.slice(from, from + BATCH_MAX);
      const measures = withSizes ? await measureEach(batch, signal) : [];
      for (const [at, found] of batch.entries())
        all.push(
          make("NodeVolume", {
            volume: { runtime: store.runtime, name: found.name },
            ...(measures[at] ?? UNMEASURED),
            labels: found.labels,
            isLocal: found.path !== "",
            isMounted: found.isMounted,
            hasStoppedContainer: found.hasStoppedContainer ?? false,
            ...(await contentOf(found, random)),
            generations: await generationsOf(found.path),
            isRemote: found.isRemote || bindsShare(found),
            bindsDirectory: Boolean(found.boundDir),
            ...found.mount,
          }),
        );
    }
  }
  return all;
}

export type Digests = Pick<HeartbeatRequest, "volumesDigest" | "generationsDigest">;

/** The heartbeat digests of the named volumes among `volumes`, by which the leader detects changes. */
export function digestsOf(volumes: readonly NodeVolume[]): Digests {
  const named = volumes.flatMap(({ volume, ...rest }) =>
    volume && !isAnonymousName(volume.name)
      ? [{ ...rest, ...volume, generation: highestOf(rest.generations) }]
      : [],
  );
  return { volumesDigest: volumesDigest(named), generationsDigest: generationsDigest(named) };
}

/** Calls `onDigest` with the digests of the node's named volumes, now and after each pause. */
export async function watchVolumes(
  stores: () => readonly VolumeStore[],
  onDigest: (digests: Digests) => void,
  { clock, random, log }: BaseModules,
  signal: AbortSignal,
): Promise<never> {
  for (;;) {
    const beganMs = clock.monotonic();
    try {
      const volumes = await listVolumes({ name: "", withSizes: false }, stores(), random, signal);
      onDigest(digestsOf(volumes));
    } catch (error) {
      signal.throwIfAborted();
      log.debug({ reason: messageOf(error) }, "the volumes could not be listed");
    }
    const pauseMs = (clock.monotonic() - beganMs) * PAUSE_PER_LOOK;
    await sleep(clock, Math.min(Math.max(LOOK_PERIOD_MS, pauseMs), LOOK_PERIOD_MAX_MS), signal);
  }
}
