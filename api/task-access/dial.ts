import type { Duplex } from "node:stream";
import { write } from "../../lib/stream-write.ts";
import type { AccessInput } from "../../proto/generated.ts";
import type { Takeover } from "../route.ts";
import { started, type OpenAccess } from "./open.ts";

const CONTENT_TYPE = "application/vnd.docker.raw-stream";

async function* inputsFrom(socket: Duplex): AsyncIterable<AccessInput> {
  for await (const chunk of socket.iterator({ destroyOnReturn: false }))
    yield { kind: "data", data: chunk as Uint8Array };
  yield { kind: "end", end: true };
}

/** Waits until the task has accepted the connection. After that, bytes pass unchanged in both directions. */
export async function dialTakeover(taskAccess: OpenAccess): Promise<Takeover> {
  const outputs = await started(taskAccess);
  return {
    contentType: CONTENT_TYPE,
    run: async (socket, signal) => {
      taskAccess.send(inputsFrom(socket));
      try {
        for (let next = await outputs.next(); !next.done; next = await outputs.next()) {
          if (next.value.kind === "stdout") await write(socket, next.value.stdout, signal);
          if (next.value.kind === "end") socket.end();
        }
      } finally {
        await outputs.return?.();
      }
    },
  };
}
