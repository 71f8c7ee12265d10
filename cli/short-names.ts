/** In the folder of a project, `web` means `shop_web` wherever a command takes a service. */
import { join, resolve } from "node:path";
import type { Option } from "commander";
import { send, type Api } from "../client/api.ts";
import { FILE_NAMES } from "../contract/compose-file-names.ts";
import type { Outline } from "../compose/outline.ts";
import { STACK_LABEL } from "../contract/api/labels.ts";
import { invalid, isSwarmError, onCode, SwarmError } from "../lib/errors.ts";
import { isProject, serviceOrProject } from "./backup/project-name.ts";
import { apiOf, type SwarmCommand } from "./command.ts";
import { isOfCompose } from "./commands/compose/index.ts";
import { serviceCalled } from "./compose/service-called.ts";
import type { Context } from "./context.ts";
import { foldersUpFrom } from "./stack/folders-up.ts";

/**
 * Whether the current folder may belong to a Compose project. Decides without the Compose parser, because loading that
 * takes longer than most commands.
 */
export async function mayBeInProject({ env, readFile }: Context): Promise<boolean> {
  // A file that cannot be read counts, so that the reader reports why.
  const isThere = (path: string): Promise<boolean> =>
    readFile(path).then(
      () => true,
      (error: unknown) => !isSwarmError(error, "not-found"),
    );
  if (env["COMPOSE_FILE"]) return true;
  for (const folder of foldersUpFrom("."))
    for (const name of FILE_NAMES) if (await isThere(join(folder, name))) return true;
  // `.env` may be anything, such as the directory of a Python environment.
  const variables = await readFile(resolve(".env")).catch(
    onCode(undefined, "not-found", "invalid"),
  );
  return variables?.includes("COMPOSE_FILE") ?? false;
}

export async function outlineHere(context: Context): Promise<Outline> {
  return (await import("./stack/read-stack.ts")).readOutline("", {}, context);
}

/** The given name of a stack, or else that of the project in this folder. */
export async function stackOrProject(name: string | undefined, context: Context): Promise<string> {
  if (name !== undefined) return name;
  if (await mayBeInProject(context)) return (await outlineHere(context)).name;
  throw new SwarmError(
    "invalid",
    "name the stack, or run this in the folder of its Compose file. See: swarm stack ls",
  );
}

/** The length of an ID as lists show it. A name that matches this many characters of an ID is taken to mean that ID. */
const SHORT_ID_LENGTH = 12;

/** An operand or a flag that names services or tasks. */
interface Input {
  /** The words of its placeholder: `SERVICE` and `TASK` for `SERVICE|TASK`. */
  readonly nouns: readonly string[];
  readonly words: readonly string[];
  readonly replace: (words: readonly string[]) => void;
}

/** What a name means outside any project's folder. */
interface Meaning {
  readonly id: string;
  readonly serviceId: string;
  readonly text: string;
  /** Whether the name is its ID, or starts with the name of its stack, and so is not a short name. */
  readonly isQualified: boolean;
}

/** What the resolution of one command's names shares. */
interface Resolution {
  readonly command: SwarmCommand;
  readonly context: Context;
  readonly api: () => Promise<Api>;
  /** The project, or the reason why its files cannot be read. */
  readonly outline: Outline | SwarmError;
  /** Whether a sidecar's name can become the value of `--container`. */
  readonly takesContainer: boolean;
}

const nounsOf = (placeholder: string): readonly string[] =>
  placeholder.toUpperCase().split(/[^A-Z]+/);

const placeholderOf = ({ flags }: Option): string => /<(.*)>/.exec(flags)?.[1] ?? "";

/**
 * The operands and flags that name services or tasks. They are recognised by their placeholders in the usage line, so
 * that no command can take a service and skip the resolution of short names.
 */
function inputsOf(command: SwarmCommand): readonly Input[] {
  const input = (placeholder: string, value: unknown, set: (value: unknown) => void): Input => ({
    nouns: nounsOf(placeholder),
    words: [value].flat().filter((word) => typeof word === "string"),
    replace: (words) => set(Array.isArray(value) ? words : words[0]),
  });
  const placeholders = command.registeredArguments.map((argument) => argument.name());
  const operands = placeholders.map((placeholder, at) => {
    // In `KIND NAME`, the user's word for the kind says what the name is.
    const noun =
      placeholders[at - 1] === "KIND" ? String(command.processedArgs[at - 1]) : placeholder;
    return input(noun, command.processedArgs[at], (to) => (command.processedArgs[at] = to));
  });
  const flags = command.options.map((option) => {
    const key = option.attributeName();
    const set = (to: unknown): unknown => command.setOptionValueWithSource(key, to, "cli");
    return input(placeholderOf(option), command.getOptionValue(key), set);
  });
  return [...operands, ...flags].filter(
    ({ nouns, words }) => words.length > 0 && (nouns.includes("SERVICE") || nouns.includes("TASK")),
  );
}

/** A prefix of several IDs is invalid, and a service of another team may be denied. */
const asNone = onCode(undefined, "not-found", "invalid", "denied");

async function meaningOf(
  api: Api,
  names: readonly string[],
  mayBeTask: boolean,
): Promise<Meaning | undefined> {
  const isId = (name: string, id: string): boolean =>
    name.length >= SHORT_ID_LENGTH && id.startsWith(name);
  for (const name of names) {
    const service = await send(api, "GET /services/:id", { id: name }).catch(asNone);
    if (!service) continue;
    const { ID, Spec } = service;
    const stack = Spec.Labels?.[STACK_LABEL];
    const isQualified = isId(name, ID) || (stack !== undefined && name.startsWith(`${stack}_`));
    return { id: ID, serviceId: ID, text: `the service ${Spec.Name}`, isQualified };
  }
  const [id = ""] = names;
  const task = mayBeTask ? await send(api, "GET /tasks/:id", { id }).catch(asNone) : undefined;
  if (!task) return undefined;
  const { ID, ServiceID = "" } = task;
  return { id: ID, serviceId: ServiceID, text: `the task ${ID}`, isQualified: isId(id, ID) };
}

/**
 * The name in `word`, and then that name without its slot or node suffix: `web.1` and `web`. The name of a site (a
 * domain that the swarm's proxy serves) has no such suffix, so it is not shortened.
 */
function namesIn(word: string, nouns: readonly string[]): readonly string[] {
  const [name = ""] = word.split("=");
  return nouns.includes("SITE") ? [name] : [...new Set([name, name.replace(/(?<=.)\.[^.]+$/, "")])];
}

function ambiguous(message: string, name: string, other: Meaning, cause?: SwarmError): SwarmError {
  return invalid(message, { details: { reason: "ambiguous-name", name, id: other.id }, cause });
}

async function isSavedVolume(api: Api, volume: string): Promise<boolean> {
  return (await send(api, "GET /skep/v1/volume-backups", { query: { volume } })).Backups.length > 0;
}

/** The word that the command sends to the swarm for `word`. */
async function resolved(word: string, { nouns }: Input, resolution: Resolution): Promise<string> {
  const { command, context, api, outline, takesContainer } = resolution;
  const names = namesIn(word, nouns);
  const outside = async (): Promise<Meaning | undefined> =>
    meaningOf(await api(), names, nouns.includes("TASK"));
  if (outline instanceof SwarmError) {
    const other = command.isReadOnly ? undefined : await outside();
    if (!other || other.isQualified) return word;
    const message = `${word} may also be a service of the project in this folder, whose files cannot be read: ${outline.message}\nNothing was changed. For ${other.text}, write its ID ${other.id}, or run this in another folder`;
    throw ambiguous(message, word, other, outline);
  }
  const service = names.map((name) => serviceCalled(outline.services, name)).find(Boolean);
  if (!service) return word;
  const { key, owner } = service;
  const full = (await import("../compose/objects.ts")).serviceNameOf(outline.name, owner);
  if (nouns.includes("VOLUME") && (await isSavedVolume(await api(), word))) return word;
  if (nouns.includes("PROJECT") && (word === outline.name || (await isProject(await api(), word))))
    throw serviceOrProject(word, full);
  const other = await outside();
  const own = other && (await meaningOf(await api(), [full], false));
  if (other && other.serviceId !== own?.id) {
    const ways = `Write ${full} for the project's service, or the ID ${other.id} for the other`;
    const text = `${key} has two meanings here: ${full} of the project in this folder, and ${other.text}`;
    if (!command.isReadOnly) throw ambiguous(`${text}. Nothing was changed. ${ways}`, key, other);
    // A script may pass what it reads to a command that changes something, so a folder never redirects an exact name.
    context.err.write(`WARNING: ${text}. This shows ${other.text}. ${ways}\n`);
    return word;
  }
  if (key !== owner) {
    if (!takesContainer)
      throw invalid(`${key} is a sidecar of ${full}. To act on that whole service, name ${owner}`);
    command.setOptionValue("container", key);
  }
  if (!command.isReadOnly) context.err.write(`${key} is ${full}, of the project in this folder\n`);
  return full + word.slice(key.length);
}

/**
 * Replaces the short names in the command line of `command`, before it runs. The commands of `swarm compose` reach only
 * their project's services, so a name has one meaning there.
 * @throws SwarmError `ambiguous-name` if the command may change something, and a name has or may have two meanings
 */
export async function resolveServiceNames(command: SwarmCommand, context: Context): Promise<void> {
  const inputs = isOfCompose(command) ? [] : inputsOf(command);
  if (inputs.length === 0 || !(await mayBeInProject(context))) return;
  let connecting: Promise<Api> | undefined;
  const resolution: Resolution = {
    command,
    context,
    api: () => (connecting ??= apiOf(command, context)),
    outline: await outlineHere(context).catch((error: unknown) => {
      if (error instanceof SwarmError && !context.signal.aborted) return error;
      throw error;
    }),
    takesContainer:
      inputs.flatMap(({ words }) => words).length === 1 &&
      command.options.some(({ long }) => long === "--container") &&
      command.getOptionValue("container") === undefined,
  };
  for (const input of inputs) {
    const words: string[] = [];
    for (const word of input.words) words.push(await resolved(word, input, resolution));
    input.replace(words);
  }
}
