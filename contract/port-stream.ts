import { Duplex } from "node:stream";
import type { MessagePort } from "node:worker_threads";

/**
 * One end of a connection between two threads. When one end is destroyed, or its thread ends, the other reads to the end
 * of the data. A writer does not wait for its reader, so use it only for messages of a bounded size.
 */
export function portStream(port: MessagePort): Duplex {
  const stream = new Duplex({
    allowHalfOpen: false,
    read() {},
    write(chunk: Buffer, _encoding, done) {
      // Copied, because a message would include the whole buffer that the chunk is part of.
      const copy = new Uint8Array(chunk);
      port.postMessage(copy, [copy.buffer]);
      done();
    },
    final(done) {
      port.close();
      done();
    },
    destroy(error, done) {
      port.close();
      done(error);
    },
  });
  port.on("message", (chunk: Uint8Array) => stream.push(chunk));
  port.once("close", () => stream.push(null));
  return stream;
}
