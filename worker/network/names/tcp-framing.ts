import type { Socket } from "node:net";

const LENGTH_BYTES = 2;

/** A message as it is sent over TCP: preceded by its length (RFC 1035 §4.2.2). */
export function withLength(message: Buffer): Buffer {
  const framed = Buffer.alloc(LENGTH_BYTES + message.length);
  framed.writeUInt16BE(message.length, 0);
  message.copy(framed, LENGTH_BYTES);
  return framed;
}

/**
 * The messages received on a connection, which is destroyed when iteration stops. Ends at a message longer than
 * `bytesMax`. Throws the error that breaks the connection.
 */
export async function* messagesFrom(socket: Socket, bytesMax: number): AsyncGenerator<Buffer> {
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of socket as AsyncIterable<Buffer>) {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    while (rest.length >= LENGTH_BYTES) {
      const end = LENGTH_BYTES + rest.readUInt16BE(0);
      if (end - LENGTH_BYTES > bytesMax) return;
      if (rest.length < end) break;
      yield rest.subarray(LENGTH_BYTES, end);
      rest = rest.subarray(end);
    }
  }
}
