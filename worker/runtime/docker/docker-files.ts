/** The files of a container, through the engine's archive API. It needs no program in the image. */
import type { IncomingMessage } from "node:http";
import type { Readable } from "node:stream";
import type Docker from "dockerode";
import type { PathInfo } from "../../../contract/api/archive-types.ts";
import type { TaskFiles } from "../task-access.ts";
import { engineCall, engineCallIfFound } from "./engine-client.ts";

/** Bits of Go's `os.FileMode`. */
const DIRECTORY = 1 << 31;
const SYMLINK = 1 << 27;

export function dockerFiles(container: Docker.Container, signal: AbortSignal): TaskFiles {
  return {
    async stat(path): Promise<PathInfo> {
      const ask = (): Promise<IncomingMessage> => container.infoArchive({ path });
      const response = await engineCallIfFound(ask, signal);
      if (!response) return { Type: "missing", LinkTarget: "" };
      const header = String(response.headers["x-docker-container-path-stat"]);
      response.resume();
      const { mode, linkTarget: LinkTarget } = JSON.parse(
        Buffer.from(header, "base64").toString(),
      ) as {
        readonly mode: number;
        readonly linkTarget: string;
      };
      if (mode & SYMLINK) return { Type: "link", LinkTarget };
      return { Type: mode & DIRECTORY ? "directory" : "file", LinkTarget: "" };
    },
    read: (path) =>
      engineCall(
        () => container.getArchive({ path, abortSignal: signal }),
        signal,
      ) as Promise<Readable>,
    async write(path, archive, copyUIDGID): Promise<void> {
      const options = { path, noOverwriteDirNonDir: true, copyUIDGID, abortSignal: signal };
      await engineCall(() => container.putArchive(archive, options), signal);
    },
  };
}
