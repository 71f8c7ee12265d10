import { decode, encode, type SourceMapSegment } from "@jridgewell/sourcemap-codec";

/**
 * The source map with one entry for each run of code from one source line, instead of one for each token. Stack traces
 * still name the file and the line, and the map has about a third of the size.
 */
export function lineMapOf(json: string): string {
  const map = JSON.parse(json) as { readonly mappings: string };
  const lines = decode(map.mappings).map((segments) =>
    segments
      .filter(([, source, line], at) => {
        const before = segments[at - 1];
        return !before || before[1] !== source || before[2] !== line;
      })
      // Without the names, which only debuggers use.
      .map((segment) => segment.slice(0, 4) as SourceMapSegment),
  );
  return JSON.stringify({ ...map, names: [], mappings: encode(lines) });
}
