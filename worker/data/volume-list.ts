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
import { runTool } from "./tool.ts";

/** du could not read a file: it has vanished meanwhile. */
export const DU_INCOMPLETE = 1;
/** Pause between scans for changes; extended so that scanning takes at most 1 % of the time. */
const LOOK_PERIOD_MS = 10_000;
const PAUSE_PER_LOOK = 100;
const LOOK_PERIOD_MAX_MS = 120_000;

type Measures = Pick<NodeVolume, "sizeBytes" | "changedAtMs">;

const UNMEASURED: Measures = { sizeBytes: -1, changedAtMs: 0 };

const DU = ["du", "-skx", "--time", "--time-style=+%s", "--"];
/**
 * Prints a line with the two numbers of du for each argument. A shell starts a program for a tenth of what it costs swarmd.
 * A single du would count a file with hard links in several volumes only for the first.
 */
const DU_EACH = `for path; do
  line=$(${DU.join(" ")} "$path") || [ $? = ${DU_INCOMPLETE} ] || exit 2
  echo "\${line%%[!0-9\t]*}"
done`;
/** Volumes that one shell measures. Their lines fit into the output that is kept of a program. */
const BATCH_MAX = 50;

/** The size of each volume, and the time of its latest change. */
async function measureEach(
  volumes: readonly StoredVolume[],
  signal: AbortSignal,
): Promise<readonly Measures[]> {
  const all = volumes.map(({ source, path }) => source ?? path);
  const paths = all.filter((path) => path !== "");
  const command = [...(paths.length === 1 ? DU : ["sh", "-c", DU_EACH, "sh"]), ...paths];
  const output = paths.length > 0 ? await runTool(command, signal, [0, DU_INCOMPLETE]) : "";
  const lines = output.split("\n");
  return all.map((path) => {
    const found = path !== "" && /^(\d+)\t(\d+)\t/.exec(lines.shift() ?? "");
    if (!found) return UNMEASURED;
    return { sizeBytes: Number(found[1]) * 1024, changedAtMs: Number(found[2]) * 1000 };
  });
}

/** The size of a volume, and the time of its latest change. */
export async function measure(volume: StoredVolume, signal: AbortSignal): Promise<Measures> {
  return (await measureEach([volume], signal))[0] ?? UNMEASURED;
}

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

/** The digests of the named ones among `volumes`. */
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
