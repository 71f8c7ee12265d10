/** The files of a container, through the engine's archive API. It needs no program in the image. */
import type { IncomingMessage } from "node:http";
import type { Readable } from "node:stream";
import type Docker from "dockerode";
import type { PathInfo } from "../../../contract/api/archive-types.ts";
import { pathBytes } from "../../../lib/byte-paths.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import type { TaskFiles } from "../task-access.ts";
import { engineCall } from "./engine-client.ts";

/** Bits of Go's `os.FileMode`. */
const DIRECTORY = 1 << 31;
const SYMLINK = 1 << 27;

interface Upload {
  readonly file: Readable;
  readonly options: Readonly<Record<string, boolean>>;
}

function infoIn(response: IncomingMessage): PathInfo {
  const header = String(response.headers["x-docker-container-path-stat"]);
  response.destroy();
  const { mode, linkTarget: LinkTarget } = JSON.parse(Buffer.from(header, "base64").toString()) as {
    readonly mode: number;
    readonly linkTarget: string;
  };
  if (mode & SYMLINK) return { Type: "link", LinkTarget };
  return { Type: mode & DIRECTORY ? "directory" : "file", LinkTarget: "" };
}

export function dockerFiles(container: Docker.Container, signal: AbortSignal): TaskFiles {
  /**
   * dockerode's own methods can name only paths in UTF-8. The URL ends with `&`, because its modem either appends `options` to
   * the URL or removes the URL's last character.
   */
  function ask(method: string, path: string, upload?: Upload): Promise<IncomingMessage> {
    const encoded = pathBytes(path).toString("hex").replaceAll(/../g, "%$&");
    const request = {
      method,
      path: `/containers/${container.id}/archive?path=${encoded}&`,
      statusCodes: { 200: true },
      isStream: !upload,
      abortSignal: signal,
      ...upload,
    };
    const dial = (): Promise<IncomingMessage> =>
      new Promise((resolve, reject) =>
        container.modem.dial(request, (error: Error | null, response: IncomingMessage) =>
          error ? reject(error) : resolve(response),
        ),
      );
    return engineCall(dial, signal);
  }
  return {
    async stat(path): Promise<PathInfo> {
      try {
        return infoIn(await ask("HEAD", path));
      } catch (error) {
        if (isSwarmError(error, "not-found")) return { Type: "missing", LinkTarget: "" };
        // An answer to HEAD has no body, so only GET tells the reason.
        return infoIn(await ask("GET", path));
      }
    },
    read: (path) => ask("GET", path),
    async write(path, file, copyUIDGID): Promise<void> {
      await ask("PUT", path, { file, options: { noOverwriteDirNonDir: true, copyUIDGID } });
    },
  };
}
