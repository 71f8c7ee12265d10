/** One range of an `Accept` header, `text/*;q=0.5`. */
interface MediaRange {
  readonly type: string;
  /** 0 to 1; 0 means that the client does not accept the type. */
  readonly quality: number;
}

function readRange(text: string): MediaRange {
  const [type = "", ...parameters] = text.split(";").map((part) => part.trim().toLowerCase());
  const quality = parameters.find((parameter) => parameter.startsWith("q="))?.slice(2);
  return { type, quality: quality === undefined ? 1 : Number(quality) || 0 };
}

/** How specifically `range` matches `type`: 3 for the type itself, 1 for any type, 0 for no match. */
function exactness(type: string, range: string): number {
  if (range === type) return 3;
  if (range === "*/*") return 1;
  return range.endsWith("/*") && type.startsWith(range.slice(0, -1)) ? 2 : 0;
}

/**
 * The type that the client prefers; ties go to the most specific match, then to the first type. Undefined if it accepts
 * none of them. The most specific range decides a type's quality (RFC 9110 §12.5.1).
 */
export function preferredType(accept: string, offered: readonly string[]): string | undefined {
  const ranges = accept.split(",").map(readRange);
  const rated = offered.map((type) => {
    const matches = ranges.map((range) => ({ ...range, exact: exactness(type, range.type) }));
    const [best] = matches.toSorted((a, b) => b.exact - a.exact);
    return { type, exact: best?.exact ?? 0, quality: best?.exact ? best.quality : 0 };
  });
  return rated
    .filter(({ quality }) => quality > 0)
    .toSorted((a, b) => b.quality - a.quality || b.exact - a.exact)[0]?.type;
}
