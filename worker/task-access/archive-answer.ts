import { PassThrough, Readable } from "node:stream";
import { plainFiles } from "../../contract/volume-archive/plain-files.ts";
import { linked } from "../../lib/abort.ts";
import { invalid, SwarmError } from "../../lib/errors.ts";
import { write } from "../../lib/stream-write.ts";
import type { AccessOutput, ArchiveAsk } from "../../proto/generated.ts";
import type { TaskAccess, TaskFiles } from "../runtime/task-access.ts";
import type { Answer } from "./answer.ts";

/** A source that fails must not look like one that has ended, so its error comes before the engine's answer. */
function unpack(ask: ArchiveAsk, files: TaskFiles, input: Readable): Promise<void> {
  const archive = ask.isPlain ? Readable.from(plainFiles(input), { objectMode: false }) : input;
  return new Promise((resolve, reject) => {
    archive.on("error", reject);
    files.write(ask.path, archive, ask.copiesOwner).then(resolve, reject);
  });
}

/** A copy out of a task or into it. The exit status comes only after all of it. */
export function archiveAnswer(
  ask: ArchiveAsk,
  open: () => TaskAccess,
  signal: AbortSignal,
): Answer {
  const link = linked(signal);
  const input = new PassThrough().on("error", () => {});
  return {
    async *outputs(): AsyncIterable<AccessOutput> {
      const files = await open().files?.(link.signal);
      if (!files)
        throw new SwarmError(
          "failed-precondition",
          "files can only be copied to and from containers, and this task is a process. Redirect a command instead: swarm exec SERVICE cat FILE > FILE",
        );
      yield { kind: "started", started: true };
      if (ask.action === "stat")
        yield { kind: "stdout", stdout: Buffer.from(JSON.stringify(await files.stat(ask.path))) };
      else if (ask.action === "write") await unpack(ask, files, input);
      else for await (const stdout of await files.read(ask.path)) yield { kind: "stdout", stdout };
      yield { kind: "exit", exit: 0 };
    },
    async take(message): Promise<void> {
      if (message.kind === "data") await write(input, message.data, link.signal);
      else if (message.kind === "end") input.end();
      else throw invalid("a copy takes only data");
    },
    async close(): Promise<void> {
      link.abort();
      input.destroy();
    },
  };
}
