/**
 * Functions generated for one type of message, like protobufjs' encoders. A generic function would access
 * properties by name on objects of many shapes, which is much slower in V8, and these functions run for each change
 * of the store.
 */
import protobuf from "protobufjs";
import { assert } from "../lib/assert.ts";
import { codec, compileCopy, fieldNumbers, messageType } from "./codec.ts";
import type { Messages } from "./generated.ts";

const { codegen } = protobuf.util;

/** Some fields of a message, with their numbers. */
export interface Part<T> {
  readonly part: T;
  readonly fields: readonly number[];
}

/** Number of fields that fit in one safe integer, with a bit for each. Bitwise operators have only 32. */
const FIELDS_MAX = 53;

/** Returns the `id` of message `name` and the fields that have changed, except for `meta`. */
export function compileDifference<K extends keyof Messages>(
  name: K,
): (after: Messages[K], before: Messages[K]) => Part<Messages[K]> {
  const compared = fieldNumbers(name).filter(([key]) => key !== "meta");
  assert(compared.length <= FIELDS_MAX, `${name} has at most ${FIELDS_MAX} fields to compare`);
  const params = ["fieldsOf", "after", "before"];
  const gen = codegen(params, `differenceOf${name}`)("const part = {}; let bits = 0;");
  for (const [bit, [key]] of compared.entries()) {
    if (key !== "id") gen("if (after.%s !== before.%s)", key, key);
    gen("{ part.%s = after.%s; bits += %i; }", key, key, 2 ** bit);
  }
  gen("return { part, fields: fieldsOf(bits) };");
  // The same few combinations of fields change again and again, so they are cached.
  const known = new Map<number, readonly number[]>();
  const fieldsOf = (bits: number): readonly number[] => {
    let fields = known.get(bits);
    if (!fields) {
      fields = compared.flatMap(([, number], bit) =>
        Math.floor(bits / 2 ** bit) % 2 ? [number] : [],
      );
      known.set(bits, fields);
    }
    return fields;
  };
  return gen().bind(undefined, fieldsOf) as ReturnType<typeof compileDifference<K>>;
}

/** Copies the message, which must not have a oneof, with another value in field `key`. */
export function compileWith<K extends keyof Messages, F extends keyof Messages[K] & string>(
  name: K,
  key: F,
): (message: Messages[K], value: Messages[K][F]) => Messages[K] {
  assert(messageType(name).oneofsArray.length === 0, `${name} has no oneof`);
  const gen = codegen(["message", "value"], `${name}With`);
  gen("const copied = copy(message); copied.%s = value; return copied;", key);
  const copy = compileCopy(name, codec<keyof Messages>(name).make({}));
  return gen({ copy }) as unknown as ReturnType<typeof compileWith<K, F>>;
}
