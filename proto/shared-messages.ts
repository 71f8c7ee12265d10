import protobuf from "protobufjs";
import { BoundedMap } from "../lib/bounded-map.ts";

/**
 * Messages that many other messages contain as the same object: every task of a service contains its spec,
 * annotations and endpoint, and every log line its context. They are encoded once and then copied, and equal ones
 * are decoded to one object.
 */
export const SHARED_MESSAGES: ReadonlySet<string> = new Set([
  "TaskSpec",
  "Annotations",
  "Endpoint",
  "LogContext",
]);

/** Messages that are sent to many peers as one object: they are encoded once. */
export const BROADCAST_MESSAGES: ReadonlySet<string> = new Set(["NetworkMapMessage"]);

/** Maximum number of cached messages per type; the oldest are dropped first. */
const KEPT_PER_TYPE_MAX = 2048;
/** Longer messages are cached separately: V8 does not hash strings over 16 KiB by their contents. */
const KEPT_BYTES_MAX = 16 << 10;
/** A long message may have megabytes, so only those of the last few services are kept. */
const LONG_KEPT_MAX = 4;

/** Makes `type` cache encoded and decoded messages from its first use on. Messages are immutable. */
export function shareMessages(type: protobuf.Type): void {
  const setup = type.setup.bind(type);
  type.setup = () => {
    setup();
    keepEncoded(type);
    keepDecoded(type);
    return type;
  };
}

/** Like `encode`, but called only once per message. The result is kept as long as the message is in use. */
export function encodeOnce<T extends object>(encode: (message: T) => Buffer): typeof encode {
  const kept = new WeakMap<T, Buffer>();
  return (message) => {
    let bytes = kept.get(message);
    if (!bytes) kept.set(message, (bytes = encode(message)));
    return bytes;
  };
}

function keepEncoded(type: protobuf.Type): void {
  const encode = type.encode.bind(type);
  const kept = new BoundedMap<object, Uint8Array>(KEPT_PER_TYPE_MAX);
  const long = new BoundedMap<object, Uint8Array>(LONG_KEPT_MAX);
  type.encode = (message, writer = protobuf.Writer.create()) => {
    const known = kept.get(message) ?? long.get(message);
    if (known) return writer.raw(known);
    const bytes = encode(message).finish();
    (bytes.length <= KEPT_BYTES_MAX ? kept : long).set(message, bytes);
    return writer.raw(bytes);
  };
}

/** The signature that protobufjs uses for fields: with the depth, and the previous value of the same field. */
type Decode = (
  reader: unknown,
  length?: number,
  group?: number,
  depth?: number,
  first?: protobuf.Message | null,
) => protobuf.Message;

/** A string with one character per byte. */
function latin1({ buffer, byteOffset }: Uint8Array, from: number, to: number): string {
  return Buffer.from(buffer, byteOffset + from, to - from).toString("latin1");
}

function keepDecoded(type: protobuf.Type): void {
  const decode = type.decode.bind(type) as Decode;
  const kept = new BoundedMap<string, protobuf.Message>(KEPT_PER_TYPE_MAX);
  const long = new BoundedMap<string, protobuf.Message>(LONG_KEPT_MAX);
  const decodeOnce: Decode = (reader, length, group, depth, first) => {
    if (!(reader instanceof protobuf.Reader) || length === undefined)
      return decode(reader, length, group, depth);
    // If a field occurs twice, the second value is merged into the first, which may already be shared.
    if (first) return decode(reader, length, group, depth, decode(type.encode(first).finish()));
    const end = reader.pos + length;
    if (end > reader.len) return decode(reader, length, group, depth);
    const key = latin1(reader.buf, reader.pos, end);
    const cache = length <= KEPT_BYTES_MAX ? kept : long;
    const known = cache.get(key);
    if (known) {
      reader.pos = end;
      return known;
    }
    const message = decode(reader, length, group, depth);
    cache.set(key, message);
    return message;
  };
  type.decode = decodeOnce as typeof type.decode;

  const toObject = type.toObject.bind(type);
  const objects = new WeakMap<object, Record<string, unknown>>();
  type.toObject = (message, ...rest) => {
    const known = objects.get(message);
    if (known) return known;
    const object = toObject(message, ...rest);
    objects.set(message, object);
    return object;
  };
}
