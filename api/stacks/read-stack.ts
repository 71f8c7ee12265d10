import { isAbsolute, resolve } from "node:path/posix";
import type { PlannedOptions } from "../../client/stack/deploy.ts";
import { loadStack, type Stack } from "../../client/compose/load.ts";
import { registryAt } from "../../lib/docker-api/image.ts";
import type { RegistryLogin, StackRequest } from "../../lib/docker-api/stack-types.ts";
import { badRequest } from "../request-error.ts";
import type { Decoded } from "../route-input.ts";

/** Size of the files that one request makes a manager read. */
const FILES_BYTES_MAX = 1 << 20;

/** The stack in a request. Its files and variables come from the request alone, never from this machine. */
export function readStack(name: string, body: Decoded<StackRequest>): Stack {
  const directory = body.Directory || "/";
  if (!isAbsolute(directory))
    throw badRequest(`Directory must be an absolute path: "${directory}"`);
  const files = new Map(
    body.Files.map((file) => [resolve(directory, file.Path), Buffer.from(file.Data, "base64")]),
  );
  let bytesLeft = FILES_BYTES_MAX;
  const readFile = (path: string): Uint8Array | undefined => {
    const bytes = files.get(path);
    bytesLeft -= bytes?.length ?? 0;
    if (bytesLeft >= 0) return bytes;
    throw badRequest(
      `the files of the stack exceed ${FILES_BYTES_MAX >> 20} MiB: deploy it with "swarm stack deploy"`,
    );
  };
  const sources = body.ComposeFiles.map((path) => {
    const bytes = readFile(resolve(directory, path));
    if (!bytes) throw badRequest(`${path} is in ComposeFiles, but not in Files`);
    return { path, bytes };
  });
  return loadStack(sources, {
    stack: name,
    profiles: body.Profiles,
    allowPrivileged: body.AllowPrivileged,
    directory,
    variables: body.Variables,
    readFile,
  });
}

/** How the stack in a request is to be deployed. */
export function readOptions(body: Decoded<StackRequest>): PlannedOptions {
  const logins = new Map<string, RegistryLogin>();
  for (const { serveraddress, ...login } of body.RegistryAuths) {
    const given = Object.entries(login).filter(([, text]) => text !== "");
    logins.set(registryAt(serveraddress), Object.fromEntries(given));
  }
  return {
    resolveImage: body.ResolveImage || "always",
    prune: body.Prune,
    planned: body.Planned || undefined,
    logins: (registry) => logins.get(registry),
  };
}
