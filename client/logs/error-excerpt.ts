/** Which lines of a failed task's output to show. */

/** How many lines to read, so that they include the beginning of a stack trace. */
export const SEARCHED_LINES = 200;

const ERROR = /error\b|exception\b|^(?:panic|fatal)[: ]/i;

/** Most languages indent the frames of a stack trace. PHP numbers them. */
const isFrame = (text: string): boolean => /^(?:\s|#\d+ )/.test(text);

/** Go gives each frame a line that is not indented, and puts one such line before the trace and one after it. */
const UNINDENTED_EXTRA = 2;

/** The last `count` lines that are not blank. If those are the end of a stack trace, the lines from its error on instead. */
export function errorExcerpt(output: readonly string[], count: number): readonly string[] {
  const lines = output.filter((text) => text.trim() !== "");
  const at = lines.findLastIndex((text) => !isFrame(text) && ERROR.test(text));
  const after = lines.slice(at + 1);
  const frames = after.filter(isFrame).length;
  // An error that the program has survived is followed by more of its ordinary output.
  const unindented = after.length - after.findLastIndex(isFrame) - 1;
  const isTrace =
    frames > 0 &&
    unindented <= UNINDENTED_EXTRA &&
    after.length - frames <= frames + UNINDENTED_EXTRA;
  return at >= 0 && isTrace && after.length >= count
    ? lines.slice(at, at + count)
    : lines.slice(-count);
}
