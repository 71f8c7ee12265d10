/** In the folder of a project, `web` means `shop_web` wherever a command takes a service. */
import { join, resolve } from "node:path";
import { send, type Api } from "../client/api.ts";
import { FILE_NAMES } from "../client/compose/file-names.ts";
import type { Outline, OutlinedService } from "../client/compose/outline.ts";
import { isSwarmError, onCode, SwarmError } from "../lib/errors.ts";
import { apiOf, type SwarmCommand } from "./command.ts";
import { isOfCompose } from "./commands/compose/index.ts";
import type { Context } from "./context.ts";
import { foldersUpFrom } from "./stack/folders-up.ts";

/** The commands that change nothing, and so need not say which service they took. */
const SHOWS = /^(?:logs|ps|inspect|history|why|why-not|stats|top|wait|autoscale)$/;

/** Tells it without loading the reader of Compose files, which takes longer than most commands. */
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

/** What a word means without a project: the name of an object, the ID that it begins, or nothing. */
async function meaningOf(
  api: Api,
  name: string,
  mayBeTask: boolean,
): Promise<"named" | { readonly id: string } | undefined> {
  // A prefix of several IDs is invalid.
  const none = onCode(undefined, "not-found", "invalid");
  for (const id of new Set([name, withoutPlace(name)])) {
    const service = await send(api, "GET /services/:id", { id }).catch(none);
    if (service)
      return service.Spec.Name === id || service.ID === id ? "named" : { id: service.ID };
  }
  const task = mayBeTask ? await send(api, "GET /tasks/:id", { id: name }).catch(none) : undefined;
  return task && { id: task.ID };
}

/** `web` for the task `web.1`. */
const withoutPlace = (name: string): string => name.replace(/(?<=.)\.[^.]+$/, "");

/**
 * Replaces the short names among the operands of `command`, before it runs. A name that the swarm knows keeps its meaning. If the
 * files or the swarm cannot be read, the operands stay as they are.
 */
export async function expandShortNames(command: SwarmCommand, context: Context): Promise<void> {
  const operands = command.registeredArguments.flatMap((argument, at) => {
    const nouns = argument.name().split(/[|=]/);
    const words = [(command.processedArgs[at] ?? []) as string | string[]].flat();
    const mayBeTask = nouns.includes("TASK");
    return (mayBeTask || nouns.includes("SERVICE")) && words.length > 0
      ? { at, words, mayBeTask, argument }
      : [];
  });
  if (isOfCompose(command) || operands.length === 0 || !(await mayBeInProject(context))) return;
  const takesContainer =
    operands.flatMap(({ words }) => words).length === 1 &&
    command.options.some(({ long }) => long === "--container");
  let connecting: Promise<Api> | undefined;
  let reading: Promise<Outline> | undefined;

  async function expanded(word: string, mayBeTask: boolean): Promise<string> {
    const [name = ""] = word.split("=");
    connecting ??= apiOf(command, context);
    const meaning = await meaningOf(await connecting, name, mayBeTask);
    if (meaning === "named") return word;
    const { name: project, services } = await (reading ??= outlineHere(context));
    // In the swarm's names, and so in hints, a key has dashes for its dots.
    const called = (text: string): OutlinedService | undefined =>
      services.find(({ key }) => key === text || key.replaceAll(".", "-") === text);
    const service = called(name) ?? called(withoutPlace(name));
    if (!service) return word;
    const { key, owner } = service;
    const full = (await import("../client/compose/objects.ts")).serviceNameOf(project, owner);
    if (meaning) {
      context.err.write(
        `${key} is taken as the ID ${meaning.id}. The project's service is ${full}\n`,
      );
      return word;
    }
    if (key !== owner) {
      // The command would act on the whole service.
      if (!takesContainer || command.getOptionValue("container") !== undefined) {
        context.err.write(`${key} is a sidecar of ${full}\n`);
        return word;
      }
      command.setOptionValue("container", key);
    }
    if (!SHOWS.test(command.name()))
      context.err.write(`${key} is ${full}, of the project in this folder\n`);
    return full + word.slice(key.length);
  }

  for (const { at, words, mayBeTask, argument } of operands) {
    const names: string[] = [];
    for (const word of words)
      names.push(
        await expanded(word, mayBeTask).catch((error: unknown) => {
          if (error instanceof SwarmError && !context.signal.aborted) return word;
          throw error;
        }),
      );
    command.processedArgs[at] = argument.variadic ? names : names[0];
  }
}
