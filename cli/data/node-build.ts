/** Builds an image on a node, for a machine without an engine or with another CPU. */
import { existsSync, lstatSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { isAbsolute, join, relative } from "node:path";
import dockerignore from "@balena/dockerignore";
import { callTo, send, type Api } from "../../client/api.ts";
import { operation, type DataWork } from "../../client/calls/operation.ts";
import { exactly } from "../../client/copy/pack.ts";
import type { BuildJob } from "../../compose/build-plan.ts";
import { optionValues, type Build } from "../../compose/build.ts";
import type { NodeImage } from "../../contract/api/data-types.ts";
import { withDefaultTag } from "../../contract/api/image.ts";
import { packed, type TarEntry } from "../../contract/volume-archive/tar-entries.ts";
import { pathBytes, pathText } from "../../lib/byte-paths.ts";
import { failedPrecondition, isSwarmError, type SwarmError } from "../../lib/errors.ts";
import { textOf } from "../../lib/text-file.ts";
import type { Context, Output } from "../context.ts";
import { unsendableSecret, withSecrets } from "./build-secrets.ts";
import { dataWorkOf } from "./data-work.ts";

const FILE_FLAG = "--file=";

/** Options that name something on this machine, which the node does not have. */
const LOCAL_OPTION = /^--(?:ssh=|builder=|cache-(?:from|to)=.*type=local)/;
/**
 * An additional build context on this machine. A node cannot get one, even if it lies inside the main context: it has
 * its own ignore file, and docker takes it only as a directory, so the node would have to unpack a client's archive as
 * root.
 */
const LOCAL_CONTEXT = /^([^=]*)=((?:\/|oci-layout:).*)/s;

/** The paths below `directory` that its ignore file leaves in, each directory before its content. */
export function* contextPaths(directory: string, dockerfile: string): Iterable<string> {
  const rulesFile = [`${dockerfile}.dockerignore`, ".dockerignore"]
    .map((name) => join(directory, name))
    .find(existsSync);
  const text = rulesFile ? textOf(readFileSync(rulesFile), rulesFile) : "";
  const rules = dockerignore.default({ ignorecase: false }).add(text);
  const exceptions = text.match(/^\s*!.*/gm) ?? [];
  const mayHaveException = (path: string): boolean =>
    exceptions.some(
      (rule) => rule.includes("**") || rule.split("/").length > path.split("/").length,
    );
  function* below(parent: string): Iterable<string> {
    const options = { withFileTypes: true, encoding: "buffer" } as const;
    for (const entry of readdirSync(pathBytes(join(directory, parent)), options)) {
      const path = join(parent, pathText(entry.name));
      const isIncluded = path === dockerfile || !rules.ignores(path);
      if (isIncluded) yield path;
      // An ignored directory, such as a database's, may be large or unreadable.
      const mayContain = isIncluded || mayHaveException(path) || dockerfile.startsWith(`${path}/`);
      if (entry.isDirectory() && mayContain) yield* below(path);
    }
  }
  yield* below("");
}

export function* contextEntries(directory: string, dockerfile: string): Iterable<TarEntry> {
  for (const name of contextPaths(directory, dockerfile)) {
    const path = join(directory, name);
    const stat = lstatSync(pathBytes(path));
    const header = { name, mode: stat.mode & 0o7777, mtime: stat.mtime };
    if (stat.isDirectory()) yield { header: { ...header, type: "directory" } };
    else if (stat.isSymbolicLink()) {
      const linkname = pathText(readlinkSync(pathBytes(path), "buffer"));
      yield { header: { ...header, type: "symlink", linkname } };
    } else if (stat.isFile())
      yield { header: { ...header, size: stat.size }, content: exactly(path, stat.size) };
  }
}

/** The Dockerfile of a build, relative to its context. */
export function dockerfileOf(build: Build): string {
  const [given] = optionValues(build, "file");
  return given && isAbsolute(build.context)
    ? relative(build.context, given)
    : (given ?? "Dockerfile");
}

/** What a build needs from this machine, and a node cannot get. */
export function localNeed(build: Build): string | undefined {
  if (dockerfileOf(build).startsWith("../")) return optionValues(build, "file")[0];
  const secret = unsendableSecret(build);
  if (secret) return `the secret ${secret}, which is binary or large`;
  for (const value of optionValues(build, "build-context")) {
    const [, name, path] = LOCAL_CONTEXT.exec(value) ?? [];
    if (path)
      return `${path} as the additional context ${name}, because it gets only the main context, as one archive`;
  }
  return build.options.find((one) => LOCAL_OPTION.test(one));
}

/** Builds a job that has no {@link localNeed}. Returns the image as a node has it, and the host name of the node that built it. */
export async function buildOnNode(
  api: Api,
  { build: plain, needsBuildKit }: BuildJob,
  context: Context,
  log: Output,
): Promise<NodeImage & { readonly builder: string }> {
  const build = withSecrets(plain, "node");
  const { image: Name, context: place } = build;
  // With this variable, a node of any version uses BuildKit or fails.
  const Variables = { ...build.variables, ...(needsBuildKit && { DOCKER_BUILDKIT: "1" }) };
  const refusal = (why: string, cause?: unknown): SwarmError =>
    failedPrecondition(`${Name} was not built, so nothing was deployed: ${why}`, { cause });
  const isUrl = !isAbsolute(place);
  const dockerfile = dockerfileOf(build);
  if (!isUrl && !existsSync(join(place, dockerfile)))
    throw refusal(`there is no ${join(place, dockerfile)}`);
  const Options = [
    ...build.options.filter((one) => !one.startsWith(FILE_FLAG)),
    FILE_FLAG + dockerfile,
  ];
  const call = callTo("POST /skep/v1/images/build", {
    body: { Name, Options, Variables, ...(isUrl && { URL: place }) },
  });
  using work = dataWorkOf(api, context, {});
  let [id, builder] = ["", ""];
  const onProgress: DataWork["onProgress"] = (progress) => {
    if (progress.Step === "build") builder = progress.Node;
    if (progress.Step === "pushed") id = progress.Subject;
    else work.onProgress(progress);
  };
  try {
    const uploads = isUrl ? {} : { bytes: packed(contextEntries(place, dockerfile)) };
    const decoder = new TextDecoder();
    for await (const chunk of operation({ ...work, onProgress }, call, uploads))
      log.write(decoder.decode(chunk, { stream: true }));
  } catch (error) {
    if (context.signal.aborted || !(error instanceof Error)) throw error;
    const denied =
      "only an admin may build on a node, and not with --team. Start a Docker Engine on this machine";
    throw refusal(isSwarmError(error, "denied") ? denied : error.message, error);
  }
  const query = { reference: `${withDefaultTag(Name)}@${id}` };
  const [image] = (await send(api, "GET /skep/v1/images", { query })).Images;
  if (!image) throw refusal(`the node no longer reports its image ${id}. Try again`);
  return { ...image, ID: id, builder };
}
