/**
 * Turns V8's coverage into lines of source. A file may run as it is and in several bundles, each without its unused
 * code, so a line counts as covered if it ran itself, or if a source map leads to it from code that ran.
 */
import { readFileSync } from "node:fs";
import type { Profiler } from "node:inspector";
import { decode, encode } from "@jridgewell/sourcemap-codec";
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

/** Node.js replaces types with blanks, so each line of a source that it runs keeps its place. */
function ownMap(url: string): CachedMap {
  const lines = readFileSync(new URL(url), "utf8").split("\n");
  const mappings = encode(lines.map((line, at) => [[Math.max(line.search(/\S/), 0), 0, at, 0]]));
  return { lineLengths: lines.map(({ length }) => length), data: { sources: [url], mappings } };
}

/** Adds the lines that one process ran to `covered`, whose keys are the URLs of the sources of interest. */
export function addCovered(
  report: ProcessCoverage,
  covered: ReadonlyMap<string, Set<number>>,
): void {
  for (const { url, functions } of report.result) {
    const cached = covered.has(url) ? ownMap(url) : report["source-map-cache"]?.[url];
    const { data, lineLengths = [] } = cached ?? {};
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
