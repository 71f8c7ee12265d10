/**
 * Learns which image a run of `docker build` has made. The image's tag does not tell, because another build may move
 * it.
 */
import { readFileSync, rmSync } from "node:fs";
import { tryOr } from "./errno.ts";

export interface BuildResult extends Disposable {
  /** For `docker build`. */
  readonly options: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /**
   * The IDs by one of which the engine knows the image. Empty if docker sees another temporary directory than this
   * process, as it does in a snap.
   */
  ids(): readonly string[];
}

/**
 * With containerd's store an image is known by its manifest's digest, but most versions of buildx write that of the
 * configuration to `--iidfile`. The metadata has both.
 * @param path the beginning of the names of new files, which nobody can guess
 */
export function buildResult(path: string, isBuildx: boolean): BuildResult {
  const [idFile, metadataFile] = [`${path}.id`, `${path}.json`];
  const read = (file: string): string => tryOr(() => readFileSync(file, "utf8"), "", "ENOENT");
  return {
    options: [`--iidfile=${idFile}`, ...(isBuildx ? [`--metadata-file=${metadataFile}`] : [])],
    // The provenance would cost another request to the builder.
    env: { BUILDX_METADATA_PROVENANCE: "disabled" },
    ids: () => {
      const manifest = /"containerimage\.digest":\s*"([^"]+)"/.exec(read(metadataFile))?.[1];
      return [...new Set([manifest ?? "", read(idFile).trim()])].filter(Boolean);
    },
    [Symbol.dispose]: () => {
      for (const file of [idFile, metadataFile]) rmSync(file, { force: true });
    },
  };
}
