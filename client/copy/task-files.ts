/** The files of a task, wherever it runs. */
import type { ArchiveRequest, PathInfo } from "../../contract/api/archive-types.ts";
import { CLIENT_HEADER } from "../../contract/api/extensions.ts";
import { linked, onAbort } from "../../lib/abort.ts";
import { SwarmError } from "../../lib/errors.ts";
import { EXEC_FRAMES } from "../../lib/frames.ts";
import { callTo, type Api } from "../api.ts";
import { framesOf, sendStdin } from "../calls/exec.ts";

const INFO_BYTES_MAX = 64 << 10;

export interface TaskFiles {
  stat(path: string): Promise<PathInfo>;
  /** A tar archive. It throws unless the node has sent all of it. */
  read(path: string): AsyncIterable<Uint8Array>;
  /** Unpacks a tar archive into a directory. */
  write(path: string, archive: AsyncIterable<Uint8Array>, copyOwner: boolean): Promise<void>;
}

interface Target {
  readonly taskId: string;
  readonly container: string;
  /** Names the caller for the audit log. */
  readonly client: string;
}

export function taskFiles(api: Api, target: Target, signal: AbortSignal): TaskFiles {
  const { taskId: id, container, client } = target;
  async function* exchange(
    body: ArchiveRequest,
    input?: AsyncIterable<Uint8Array>,
  ): AsyncIterable<Uint8Array> {
    const request = { id, query: { container }, body, headers: { [CLIENT_HEADER]: client } };
    const socket = await api.upgrade(callTo("POST /skep/v1/tasks/:id/archive", request));
    using link = linked(signal);
    const release = onAbort(signal, () => socket.destroy());
    let failure: unknown;
    if (input)
      sendStdin(socket, input, link.signal).catch((error: unknown) => {
        // If the node has ended the connection, its last frame says why.
        if (!socket.writable) return;
        failure = error;
        socket.destroy();
      });
    try {
      for await (const { type, payload } of framesOf(socket)) {
        if (type === EXEC_FRAMES.error) throw new SwarmError("aborted", payload.toString());
        if (type === EXEC_FRAMES.exit) return;
        if (type === EXEC_FRAMES.stdout) yield payload;
      }
    } catch (error) {
      signal.throwIfAborted();
      throw failure ?? error;
    } finally {
      link.abort();
      release();
      socket.destroy();
    }
  }
  async function answerTo(...request: Parameters<typeof exchange>): Promise<string> {
    let all = Buffer.alloc(0);
    for await (const chunk of exchange(...request)) {
      all = Buffer.concat([all, chunk]);
      if (all.length > INFO_BYTES_MAX) throw new SwarmError("exhausted", "the answer is too long");
    }
    return all.toString();
  }
  return {
    stat: async (Path) => JSON.parse(await answerTo({ Action: "stat", Path })) as PathInfo,
    read: (Path) => exchange({ Action: "read", Path }),
    write: async (Path, archive, CopyOwner) => {
      await answerTo({ Action: "write", Path, CopyOwner }, archive);
    },
  };
}
