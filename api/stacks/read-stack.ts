import { isAbsolute, resolve } from "node:path/posix";
import type { RegistryLogin } from "../../client/calls/pin-image.ts";
import type { PlannedOptions } from "../../client/stack/deploy.ts";
import { loadStack, type Stack } from "../../client/compose/load.ts";
import { registryAt } from "../../lib/docker-api/image.ts";
import type { JsonObject } from "../json-object.ts";
import { badRequest } from "../request-error.ts";

/** Size of the files that one request makes a manager read. */
const FILES_BYTES_MAX = 1 << 20;

const RESOLVE_IMAGE = ["always", "changed", "never"] as const;

/** The stack in a request. Its files and variables come from the request alone, never from this machine. */
export function readStack(name: string, body: JsonObject): Stack {
  const directory = body.text("Directory") || "/";
  if (!isAbsolute(directory))
    throw badRequest(`Directory must be an absolute path: "${directory}"`);
  const files = new Map(
    body.list("Files").map((file) => [resolve(directory, file.text("Path")), file.bytes("Data")]),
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
  const sources = body.texts("ComposeFiles").map((path) => {
    const bytes = readFile(resolve(directory, path));
    if (!bytes) throw badRequest(`${path} is in ComposeFiles, but not in Files`);
    return { path, bytes };
  });
  if (sources.length === 0) throw badRequest("ComposeFiles must name at least one of Files");
  const variables = body.map("Variables");
  return loadStack(sources, {
    stack: name,
    profiles: body.texts("Profiles"),
    allowPrivileged: body.flag("AllowPrivileged"),
    directory,
    variables,
    readFile,
  });
}

function readLogin(json: JsonObject): readonly [string, RegistryLogin] {
  const fields = ["username", "password", "identitytoken", "registrytoken"];
  const login = Object.fromEntries(fields.map((field) => [field, json.text(field) || undefined]));
  return [registryAt(json.text("serveraddress")), login];
}

/** How the stack in a request is to be deployed. */
export function readOptions(body: JsonObject): PlannedOptions {
  const word = body.text("ResolveImage") || "always";
  const resolveImage = RESOLVE_IMAGE.find((one) => one === word);
  if (!resolveImage)
    throw badRequest(`invalid ResolveImage "${word}": use ${RESOLVE_IMAGE.join(", ")}`);
  const logins = new Map(body.list("RegistryAuths").map(readLogin));
  return {
    resolveImage,
    prune: body.flag("Prune"),
    planned: body.text("Planned") || undefined,
    logins: (registry) => logins.get(registry),
  };
}
