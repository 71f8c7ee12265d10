import protobuf from "protobufjs";
import {
  BROADCAST_MESSAGES,
  encodeOnce,
  shareMessages,
  SHARED_MESSAGES,
} from "./shared-messages.ts";
import { descriptor } from "./descriptor.ts";
import type { Messages } from "./generated.ts";
import { typeName } from "./type-name.ts";

// 64-bit fields are numbers: the control API accepts only integers that a double represents exactly (lib/int64.ts).
protobuf.util.Long = undefined as never;
protobuf.configure();

// JSON can carry half of a surrogate pair. In a short string, protobufjs would write it as bytes that it refuses to read,
// and no manager could start from a log with such an entry. It becomes U+FFFD, as in a long string and in Docker.
const { utf8 } = protobuf.util;
const writeUtf8 = utf8.write.bind(utf8);
utf8.write = (text, buffer, offset): number => writeUtf8(text.toWellFormed(), buffer, offset);

const root = protobuf.Root.fromJSON(descriptor);
root.resolveAll();
const types = new Map([...allTypes(root)].map((type) => [typeName(type), type]));
for (const name of SHARED_MESSAGES) shareMessages(messageType(name));

const TO_OBJECT = {
  longs: Number,
  defaults: true,
  arrays: true,
  objects: true,
  oneofs: true,
} as const;

export interface Codec<T> {
  encode(message: T): Buffer;
  /** The result has every key; its `bytes` fields share memory with `bytes`. Throws on malformed input. */
  decode(bytes: Uint8Array): T;
  /** Makes a message with the given fields; all others, and those that are `undefined`, have their defaults. */
  make(fields: Fields<T>): T;
}

export type Fields<T> = T extends unknown ? { readonly [K in keyof T]?: T[K] } : never;

const codecs = new Map<string, Codec<never>>();

export function messageType(name: string): protobuf.Type {
  const type = types.get(name);
  if (type) return type;
  throw new Error(`no message type ${name}`);
}

function* allTypes(parent: protobuf.NamespaceBase): Iterable<protobuf.Type> {
  for (const nested of parent.nestedArray) {
    if (nested instanceof protobuf.Type) yield nested;
    if (nested instanceof protobuf.Namespace) yield* allTypes(nested);
  }
}

type Template = Readonly<Record<string, unknown>>;
type Copy = (message: Template) => Record<string, unknown>;

/**
 * Generates a function that copies the keys of `template`. Its literal names each key, so that V8 allocates the copy at
 * once. A spread that sees objects of many shapes grows it key by key, with several times the garbage.
 */
export function compileCopy(name: string, template: object): Copy {
  const gen = protobuf.util.codegen(["message"], `copyOf${name}`)("return {");
  for (const key of Object.keys(template)) gen("%s: message.%s,", key, key);
  return gen("};")() as Copy;
}

/** Calls within a process are not decoded, so their messages must have the defaults that decoding would give them. */
function merge<T>(template: Template, copy: Copy, fields: object): T {
  const message: Record<string, unknown> = Object.assign(copy(template), fields);
  for (const key in fields) if (message[key] === undefined) message[key] = template[key];
  return message as T;
}

/** The codec of message `name`; always the same object. */
export function codec<K extends keyof Messages>(name: K): Codec<Messages[K]> {
  const known = codecs.get(name);
  if (known) return known as unknown as Codec<Messages[K]>;
  const type = messageType(name);
  const template = type.toObject(type.create(), TO_OBJECT);
  for (const value of Object.values(template)) {
    if (typeof value === "object" && value !== null && !ArrayBuffer.isView(value))
      Object.freeze(value);
  }
  const encode = (message: object): Buffer => type.encode(message).finish() as Buffer;
  const encoder = BROADCAST_MESSAGES.has(name) ? encodeOnce(encode) : encode;
  let copy: Copy | undefined;
  const made: Codec<Messages[K]> = {
    encode: (message) => encoder(message as object),
    decode: (bytes) => type.toObject(type.decode(bytes), TO_OBJECT) as Messages[K],
    make: (fields) => merge(template, (copy ??= compileCopy(name, template)), fields),
  };
  codecs.set(name, made as unknown as Codec<never>);
  return made;
}

/** The keys of message `name`, which must not have a oneof, with their field numbers. */
export function fieldNumbers(name: keyof Messages): readonly (readonly [string, number])[] {
  const type = messageType(name);
  if (type.oneofsArray.length > 0) throw new Error(`${name} has a oneof`);
  return type.fieldsArray.map((field) => [field.name, field.id] as const);
}

export function make<K extends keyof Messages>(
  name: K,
  fields: Fields<Messages[K]> = {} as Fields<Messages[K]>,
): Messages[K] {
  return codec(name).make(fields);
}
