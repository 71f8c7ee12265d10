/**
 * Loads a stack's stored files, and the edited files of a request, with the inputs of the last deployment: its
 * directory, profiles, variables and other files. Placeholders stand for values that were not stored.
 */
import { relative } from "node:path/posix";
import { MAIN_SCOPE, type StackInputs, storedProject } from "../../compose/inputs.ts";
import type { Stack } from "../../compose/load.ts";
import { hiddenValue, placeholdersIn, unknownValue } from "../../compose/placeholder.ts";
import { ProblemsError } from "../../compose/problems.ts";
import { sidecarsIn } from "../../contract/views/containers.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { imageLabel } from "../../compose/service.ts";
import type { Fallback } from "../../compose/source-files.ts";
import type { KeptFile, StackRequest } from "../../contract/api/stack-types.ts";
import { failedPrecondition, invalid } from "../../lib/errors.ts";
import type { Decoded } from "../route-input.ts";
import { readStack, variablesOf } from "./read-stack.ts";
import { IMAGE_LABEL } from "../../contract/api/labels.ts";
import type { StackSnapshot } from "../../contract/stack-changes.ts";
import { storedComposeAt } from "../../manager/stacks/planner/read-stored-compose.ts";
import type { StackEdit } from "../../manager/stacks/planner/deployment.ts";

type Body = Decoded<StackRequest>;
/** The image label of each deployed service. */
type Images = ReadonlyMap<string, string | undefined>;

/** Levels of an unknown directory, so that paths with `..` still contain its placeholder. */
const DIRECTORY_LEVELS = 16;

/** The initial inputs for a stack that was stored in format 1, which has only the Compose files. */
const UNKNOWN_INPUTS: StackInputs = {
  Directory: `/${unknownValue("the directory")}`.repeat(DIRECTORY_LEVELS),
  Profiles: ["*"],
  AllowPrivileged: false,
  Variables: {},
  Texts: {},
};

function own<T>(record: Readonly<Record<string, T>> | undefined, key: string): T | undefined {
  return record && Object.hasOwn(record, key) ? record[key] : undefined;
}

function imagesOf(stack: string, specs: readonly ServiceSpec[]): Images {
  const ofSidecars = specs.flatMap((spec) =>
    sidecarsIn(spec).map(
      ({ Name = "" }) => [`${stack}_${Name}`, spec.Labels?.[imageLabel(Name)]] as const,
    ),
  );
  return new Map([
    ...ofSidecars,
    ...specs.map(({ Name = "", Labels }) => [Name, Labels?.[IMAGE_LABEL]] as const),
  ]);
}

function refuseChanged(path: string): never {
  throw invalid(
    `this edit changes what ${path} becomes: deploy it from the project's folder with swarm up`,
  );
}

function fallbackOf(inputs: StackInputs, directory: string, images: Images): Fallback {
  const { Variables, Texts, Directory, Paths } = inputs;
  return {
    project: Paths && storedProject(Paths, directory, refuseChanged),
    variable: (name, scope) => own(own(Variables, scope), name) ?? own(Variables[MAIN_SCOPE], name),
    text: (path) => own(Texts, relative(directory, path)) ?? own(Texts, relative(Directory, path)),
    image: (service) => images.get(service),
  };
}

/** The request that deployed the stored files, without its variables and other files. */
function baseBody(body: Body, Files: readonly KeptFile[], inputs: StackInputs): Body {
  const { Directory, Profiles, AllowPrivileged } = inputs;
  const ComposeFiles = Files.map(({ Path }) => Path);
  const options = { Directory, Profiles, AllowPrivileged };
  return { ...body, ...options, Files, ComposeFiles, Variables: {}, DotEnv: "" };
}

/** The profiles whose services are all deployed, and one for each deployed service that they leave out. */
function deployedProfiles({ profiles = new Map() }: Stack, images: Images): readonly string[] {
  const all: readonly (readonly [string, readonly string[]])[] = [...profiles];
  const partial = new Set(all.flatMap(([name, list]) => (images.has(name) ? [] : list)));
  const chosen = all
    .filter(([name]) => images.has(name))
    .flatMap(([, list]) => list.find((one) => !partial.has(one)) ?? list.slice(0, 1));
  return [...new Set(chosen)];
}

/**
 * The inputs of files in format 1. Every variable and file is a placeholder, except those without which the files cannot
 * be loaded, such as a port or an included file. The request has to provide these.
 */
function recoverInputs(
  name: string,
  body: Body,
  files: readonly KeptFile[],
  images: Images,
): { readonly inputs: StackInputs; readonly needed: readonly KeptFile[] } {
  const asked = new Set<string>();
  const ask = (what: string): string => {
    asked.add(what);
    return unknownValue(what);
  };
  const unset = new Set(body.Unset?.Variables);
  const fallback: Fallback = {
    variable: (key) =>
      unset.has(key) ? undefined : (key === "HOME" ? "/" : "") + ask(`the variable ${key}`),
    text: (path) => `${ask(`the file ${relative(UNKNOWN_INPUTS.Directory, path)}`)}=?`,
    image: (service) => images.get(service) ?? unknownValue(`an image for ${service}`),
  };
  const variables = new Set(Object.entries(variablesOf(body)));
  const others = new Set(body.Files.filter(({ Path }) => !body.ComposeFiles.includes(Path)));
  const load = (Profiles: readonly string[] = ["*"]): Stack | ProblemsError => {
    const given = { Files: [...others, ...files], Variables: Object.fromEntries(variables) };
    const request = { ...baseBody(body, files, UNKNOWN_INPUTS), ...given, Profiles };
    try {
      return readStack(name, request, fallback);
    } catch (error) {
      if (error instanceof ProblemsError) return error;
      throw error;
    }
  };
  const loaded = (result: Stack | ProblemsError): Stack => {
    if (!(result instanceof ProblemsError)) return result;
    const quoted = placeholdersIn(result.problems.map(({ message }) => message));
    const lacking = quoted.length > 0 ? quoted : [...asked];
    throw failedPrecondition(
      `stack ${name} was deployed by a version that kept only its Compose files. ` +
        (lacking.length > 0
          ? `Provide ${lacking.join(", ")} as at that time, or deploy it once from the command line`
          : `Deploy it once from the command line, because they have errors: ${result.message}`),
    );
  };
  const all = loaded(load());
  // Drop each given variable or file that the stored files can be loaded without. It counts as a change that the user
  // makes now, not as an input of the last deployment.
  for (const given of [variables, others] as readonly Set<unknown>[])
    for (const one of Array.from(given)) {
      given.delete(one);
      if (load() instanceof ProblemsError) given.add(one);
    }
  const { inputs = UNKNOWN_INPUTS } = loaded(load(deployedProfiles(all, images)));
  return { inputs, needed: [...others] };
}

/** Remembers the names of variables that are no longer used, so that a later edit does not take them for unset. */
function withEarlierNames(stack: Stack, earlier: StackInputs, unset: ReadonlySet<string>): Stack {
  const { inputs = earlier } = stack;
  const names = Object.keys(earlier.Variables[MAIN_SCOPE] ?? {});
  const hidden = names
    .filter((name) => !unset.has(name))
    .map((name) => [name, hiddenValue(`the variable ${name}`)] as const);
  const main = { ...Object.fromEntries(hidden), ...inputs.Variables[MAIN_SCOPE] };
  const Variables = { ...inputs.Variables, [MAIN_SCOPE]: main };
  return { ...stack, inputs: { ...inputs, Variables } };
}

/**
 * The stack in a request with `Base`, and the stack that it was edited from.
 * @throws SwarmError `exists` if the stack has been deployed since
 */
export function readEdit(
  snapshot: StackSnapshot,
  body: Body,
): { readonly stack: Stack; readonly edit: StackEdit } {
  const { Name: name, Services: services } = snapshot;
  const { Base: revision, Revert: revert, Unset } = body;
  const stored = storedComposeAt(snapshot, revision);
  if (!stored) return { stack: readStack(name, body), edit: { revision, revert, base: undefined } };
  const images = imagesOf(
    name,
    services.map(({ Spec }) => Spec),
  );
  const { inputs, needed } = stored.Inputs
    ? { inputs: stored.Inputs, needed: [] }
    : recoverInputs(name, body, stored.Files, images);
  const deployed = { ...baseBody(body, stored.Files, inputs), Files: [...needed, ...stored.Files] };
  const base = readStack(name, deployed, {
    ...fallbackOf(inputs, inputs.Directory, images),
    isDeployed: true,
    image: (service) => images.get(service) ?? unknownValue(`an image for ${service}`),
  });
  const Directory = body.Directory || inputs.Directory;
  const Profiles = body.Profiles.length > 0 || Unset?.Profiles ? body.Profiles : inputs.Profiles;
  const AllowPrivileged =
    body.AllowPrivileged || (inputs.AllowPrivileged && !Unset?.AllowPrivileged);
  const unset = new Set(Unset?.Variables);
  const earlier = imagesOf(name, base.services);
  const fallback = fallbackOf(inputs, Directory, earlier);
  const stack = readStack(
    name,
    { ...body, Directory, Profiles, AllowPrivileged },
    {
      ...fallback,
      variable: (key, scope) => (unset.has(key) ? undefined : fallback.variable(key, scope)),
    },
  );
  const filled = new Set(base.compose?.directories.map(({ volume }) => volume));
  for (const { path, volume } of stack.compose?.directories ?? [])
    if (!filled.has(volume)) refuseChanged(path);
  if (stack.files.length === 0)
    throw invalid(
      `files with the content of a secret are not kept, so stack ${name} would lose its files and variables: ` +
        'use "environment" or "file" instead of "content"',
    );
  const repeated = Object.entries(variablesOf(body, fallback)).flatMap(([key, value]) =>
    fallback.variable(key, MAIN_SCOPE) === value ? key : [],
  );
  return {
    stack: withEarlierNames(stack, inputs, unset),
    edit: {
      revision,
      revert,
      repeated,
      baseVersions: stored.Versions,
      base: withEarlierNames(base, inputs, new Set()),
    },
  };
}
