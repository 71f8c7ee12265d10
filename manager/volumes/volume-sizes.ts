import { abortable } from "../../lib/abort.ts";
import { BoundedMap } from "../../lib/bounded-map.ts";
import { deadline } from "../../lib/deadline.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { copyId } from "../../model/data/volume-copies.ts";
import type { NodeVolume } from "../../proto/generated.ts";
import { listVolumes } from "./inventory.ts";
import type { DataModules } from "./modules.ts";

/** Maximum number of volumes measured for one list. */
const MEASURED_MAX = 32;
/** How long a measurement is cached. */
const KEPT_MS = 600_000;
/** How long a list waits for measurements. Slower ones continue, for the next list. */
const WAIT_MS = 3_000;

type Measures = Pick<NodeVolume, "sizeBytes" | "changedAtMs">;

interface Measurement {
  readonly atMs: number;
  /** The version of the volume's record when it was measured. */
  readonly version: number | undefined;
  /** Undefined if the node has not answered. */
  readonly measures: Promise<Measures | undefined>;
}

/**
 * Caches the sizes of volumes for the health checks, which run often. To measure a volume, its node reads all its
 * directories.
 */
export class VolumeSizes {
  readonly #modules: DataModules;
  readonly #life: AbortSignal;
  readonly #known = new BoundedMap<string, Measurement>(MEASURED_MAX);

  /** @param life aborts when the leadership ends */
  constructor(modules: DataModules, life: AbortSignal) {
    this.#modules = modules;
    this.#life = life;
  }

  /** Adds sizes and change times to the volumes, as far as they can be measured within {@link WAIT_MS}. */
  async add(volumes: readonly NodeVolume[], signal: AbortSignal): Promise<readonly NodeVolume[]> {
    using limit = deadline(this.#modules.clock, WAIT_MS, signal);
    const measured = volumes.slice(0, MEASURED_MAX).map(async (one) => {
      try {
        return { ...one, ...(await abortable(this.#measure(one), limit.signal)) };
      } catch (error) {
        if (signal.aborted || !isSwarmError(error)) throw error;
        return one;
      }
    });
    return [...(await Promise.all(measured)), ...volumes.slice(MEASURED_MAX)];
  }

  async #measure({ nodeId, volume, record }: NodeVolume): Promise<Measures | undefined> {
    if (!volume) return undefined;
    const id = copyId(nodeId, volume);
    const atMs = this.#modules.clock.monotonic();
    const version = record?.meta?.version?.index;
    const known = this.#known.get(id);
    if (known && known.version === version && atMs - known.atMs < KEPT_MS) {
      const earlier = await known.measures;
      if (earlier) return earlier;
    }
    const request = { name: volume.name, node: nodeId, withSizes: true };
    const measures = listVolumes(this.#modules, request, this.#life).then(({ volumes }) => {
      const found = volumes.find((one) => one.volume?.runtime === volume.runtime);
      return found && { sizeBytes: found.sizeBytes, changedAtMs: found.changedAtMs };
    });
    this.#known.set(id, { atMs, version, measures });
    return measures;
  }
}
