/**
 * A project has the name of its folder. If the folder is renamed, or the Compose file moves into another one, the next deployment
 * would be a second stack, with empty volumes or the folder's old files.
 */
import { basename, join, relative } from "node:path";
import { send, type Api } from "../api.ts";
import { listVolumesIfAllowed } from "../calls/inventory.ts";
import { listServices } from "../calls/services.ts";
import type { Stack } from "../../compose/load.ts";
import { FILE_NAMES } from "../../contract/compose-file-names.ts";
import { projectName } from "../../compose/project-name.ts";
import type { StackFolder, StackRecord } from "../../contract/api/stack-record-types.ts";
import { failedPrecondition, onCode } from "../../lib/errors.ts";
import { shellWord } from "../../lib/words.ts";
import type { Work } from "../work.ts";
import { imageUsesOf, writesOf } from "../../contract/views/storage.ts";
import { stackFilters } from "./stack-objects.ts";

/** What identifies the folder or file at a path, also after it is renamed. Empty if there is none, or that cannot be told. */
type IdentityOf = (path: string) => string;

/** What tells a project from others. */
interface Described extends Pick<Stack, "name" | "compose"> {
  readonly services: readonly { readonly Name?: string }[];
}

/** The project's folder, if the project is named after it; otherwise undefined. */
export function folderOf(
  { name, compose, inputs }: Stack,
  identityOf: IdentityOf,
): StackFolder | undefined {
  return compose && inputs?.Directory ? folderAt(inputs.Directory, name, identityOf) : undefined;
}

/** Like {@link folderOf}, for the project `name` whose files are in `Path`. */
export function folderAt(
  Path: string,
  name: string,
  identityOf: IdentityOf,
): StackFolder | undefined {
  if (projectName(basename(Path)) !== name) return undefined;
  const Identity = identityOf(Path);
  return Identity === "" ? undefined : { Path, Identity };
}

function hasComposeFile({ Path }: StackFolder, identityOf: IdentityOf): boolean {
  return FILE_NAMES.some((name) => identityOf(join(Path, name)) !== "");
}

/** Why `stack` seems to be the project that `other` was deployed from; empty if it does not. */
function evidenceFor(
  stack: Described,
  folder: StackFolder,
  other: StackRecord,
  identityOf: IdentityOf,
): string {
  const { Folders = [], Volumes = [], Services = [] } = other;
  const renamed = Folders.find(({ Identity }) => Identity === folder.Identity);
  if (renamed) return `this folder was ${renamed.Path} when it was deployed as stack ${other.Name}`;
  const here = Folders.find(({ Path, Identity }) => identityOf(Path) === Identity);
  if (!here) return "";
  const shared = stack.compose?.directories.find(({ path }) =>
    Volumes.some(({ Path }) => Path === path),
  );
  if (shared) return `stack ${other.Name} has the data of ${shared.shown}`;
  const isNested = [relative(here.Path, folder.Path), relative(folder.Path, here.Path)].some(
    (path) => !path.startsWith(".."),
  );
  // A project inside another one may have the same services, but then both have a file.
  if (!isNested || hasComposeFile(here, identityOf)) return "";
  const keysOf = (name: string, services: readonly { readonly Name?: string }[]): string[] =>
    services.map(({ Name = "" }) => Name.slice(name.length));
  const [own, others] = [keysOf(stack.name, stack.services), keysOf(other.Name, Services)];
  return own.some((key) => others.includes(key))
    ? `stack ${other.Name} was deployed from ${here.Path}, which has no Compose file now, with some of these services`
    : "";
}

/** Whether a stack has data in volumes, also those of its images, or in directories of the nodes. */
async function hasData(
  api: Api,
  { Name, Volumes = [], Removed = [] }: StackRecord,
): Promise<boolean> {
  if (Volumes.length > 0) return true;
  const live = await listServices(api, stackFilters(Name), false);
  const specs = [...live.map(({ Spec }) => Spec), ...Removed];
  if (specs.some((spec) => writesOf(spec).length > 0)) return true;
  const volumes = await listVolumesIfAllowed(api, false);
  return specs.some((spec) => imageUsesOf(spec, volumes).length > 0);
}

/** The stacks that seem to be this project under another name, each with the evidence; none once it was deployed under its own. */
async function formerStacks(
  api: Api,
  stack: Described,
  folder: StackFolder,
  identityOf: IdentityOf,
): Promise<ReadonlyMap<StackRecord, string>> {
  const found = new Map<StackRecord, string>();
  const records = await send(api, "GET /skep/v1/stacks").catch(onCode([], "not-found"));
  if (records.some(({ Name }) => Name === stack.name)) return found;
  for (const other of records) {
    const evidence = evidenceFor(stack, folder, other, identityOf);
    if (evidence === "") continue;
    found.set(other, evidence);
  }
  return found;
}

/**
 * A check before a command for a project that is named after `folder` and has no services, where the command would
 * succeed without doing anything. It may delete volumes, so the user is referred to another stack only if that was
 * deployed from this very folder, and none of its recorded paths has a Compose file now. Any other likeness gives a
 * warning.
 * @throws SwarmError `failed-precondition` if its services or its data are in a stack of another name
 */
export async function mustHaveNoFormerName(
  { api, onWarning }: Pick<Work, "api" | "onWarning">,
  stack: Described,
  folder: StackFolder,
  identityOf: IdentityOf,
): Promise<void> {
  for (const [other, evidence] of await formerStacks(api, stack, folder, identityOf)) {
    const live = await listServices(api, stackFilters(other.Name), false);
    if (live.length === 0 && !(await hasData(api, other))) continue;
    const { Folders = [] } = other;
    const isOwn =
      Folders.some(({ Identity }) => Identity === folder.Identity) &&
      !Folders.some((one) => hasComposeFile(one, identityOf));
    if (!isOwn) {
      onWarning(
        `Project ${stack.name} is not deployed, but ${evidence}. This command does not apply to that stack.`,
      );
      continue;
    }
    throw failedPrecondition(
      `project ${stack.name} is not deployed, but ${evidence}. Nothing was done, and that stack still has its ${live.length > 0 ? "services" : "data"}. ` +
        `To reach it, write "name: ${other.Name}" into the Compose file, or add -p ${shellWord(other.Name)}`,
      { details: { reason: "other-stack", name: other.Name } },
    );
  }
}

/**
 * Before the first deployment of a stack that is named after `folder`.
 * @throws SwarmError `failed-precondition` if its data is in a stack of another name
 */
export async function mustBeNewProject(
  api: Api,
  stack: Stack,
  folder: StackFolder,
  identityOf: IdentityOf,
): Promise<void> {
  for (const [other, evidence] of await formerStacks(api, stack, folder, identityOf)) {
    if (!(await hasData(api, other))) continue;
    throw failedPrecondition(
      `${evidence}. The new stack ${stack.name} would start without that stack's data, so nothing was deployed. ` +
        `To go on with the data, write "name: ${other.Name}" into the Compose file, or add -p ${shellWord(other.Name)}. ` +
        `For a second stack, add -p ${shellWord(stack.name)}`,
      { details: { reason: "other-stack", name: other.Name } },
    );
  }
}
