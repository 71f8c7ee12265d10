/**
 * Turns V8's coverage into lines of source. A file may run through tsx and in several bundles, each without its unused
 * code, so a line counts as covered only if a source map leads to it from code that ran.
 */
import type { Profiler } from "node:inspector";
import { decode } from "@jridgewell/sourcemap-codec";
import { transform } from "esbuild";

/** The part of a `NODE_V8_COVERAGE` file that is used here. */
export interface ProcessCoverage {
  readonly result: readonly Profiler.ScriptCoverage[];
  readonly "source-map-cache"?: Readonly<Record<string, CachedMap>>;
}

interface CachedMap {
  readonly lineLengths: readonly number[];
  readonly data: { readonly sources: readonly string[]; readonly mappings: string } | null;
}

/** The numbers of the lines with code, from 1. */
export async function codeLines(file: string, source: string): Promise<readonly number[]> {
  const imports = /^(?:import |export (?:type )?[{*])[^;]*;/gm;
  const text = source.replace(imports, (found) => found.replace(/.+/g, ""));
  const loader = file.endsWith("x") ? "tsx" : "ts";
  const { map } = await transform(text, { loader, sourcemap: true, minifyWhitespace: true });
  const { mappings } = JSON.parse(map) as { mappings: string };
  const mapped = new Set(decode(mappings).flatMap((row) => row.map((segment) => segment[2])));
  return text.split("\n").flatMap((line, at) => (mapped.has(at) && /\w/.test(line) ? at + 1 : []));
}

/** Adds the lines that one process ran to `covered`, whose keys are the URLs of the sources of interest. */
export function addCovered(
  report: ProcessCoverage,
  covered: ReadonlyMap<string, Set<number>>,
): void {
  for (const { url, functions } of report.result) {
    const { data, lineLengths = [] } = report["source-map-cache"]?.[url] ?? {};
    if (!data?.sources.some((source) => covered.has(source))) continue;
    // Outer ranges first, so that inner ones overwrite them.
    const ranges = functions
      .flatMap((one) => one.ranges)
      .toSorted((a, b) => a.startOffset - b.startOffset || b.endOffset - a.endOffset);
    const ran = new Uint8Array(lineLengths.reduce((sum, length) => sum + length + 1, 0));
    for (const { count, startOffset, endOffset } of ranges)
      ran.fill(Math.sign(count), startOffset, endOffset);
    const seen = data.sources.map(() => new Set<number>());
    let offset = 0;
    for (const [row, segments] of decode(data.mappings).entries()) {
      for (const [column, source, line] of segments) {
        if (source === undefined || line === undefined || seen[source]?.has(line)) continue;
        seen[source]?.add(line);
        // The first segment of a row includes the indentation, which V8 assigns to the enclosing block.
        const token = column || (segments[1]?.[0] ?? lineLengths[row] ?? 1) - 1;
        if (ran[offset + token]) covered.get(data.sources[source] ?? "")?.add(line + 1);
      }
      offset += (lineLengths[row] ?? 0) + 1;
    }
  }
}
