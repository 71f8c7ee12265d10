import type { AccessOutput } from "../../proto/generated.ts";

/** Yields `chunks` as the data of a session, and returns what they return. */
export async function* dataOf<T>(
  chunks: AsyncIterable<Uint8Array, T>,
): AsyncGenerator<AccessOutput, T> {
  let result: T | undefined;
  async function* all(): AsyncIterable<Uint8Array> {
    result = yield* chunks;
  }
  for await (const stdout of all()) yield { kind: "stdout", stdout };
  return result as T;
}
