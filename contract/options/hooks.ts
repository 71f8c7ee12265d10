/** The value of `skep.post-start` and `skep.pre-stop`: a JSON array of commands. */
import { jsonObjects, refuse, type ValueType } from "./values.ts";

/** A command of a hook. It has the fields of the protobuf message `Hook`. */
export interface Hook {
  readonly command: readonly string[];
  readonly env: readonly string[];
  readonly user: string;
  readonly dir: string;
  readonly privileged: boolean;
}

const isText = (value: unknown): value is string => typeof value === "string";
const isTexts = (value: unknown): value is readonly string[] =>
  Array.isArray(value) && value.every(isText);

function readHook(entry: Readonly<Record<string, unknown>>): Hook {
  const { Command, Env = [], User = "", Dir = "", Privileged = false } = entry;
  if (!isTexts(Command) || !Command[0]) refuse('each hook needs a Command, such as ["sleep","5"]');
  if (!isTexts(Env)) refuse("Env must be an array of strings");
  if (!isText(User) || !isText(Dir)) refuse("User and Dir must be strings");
  if (typeof Privileged !== "boolean") refuse("Privileged must be true or false");
  return { command: Command, env: Env, user: User, dir: Dir, privileged: Privileged };
}

function hookJson({ command, env, user, dir, privileged }: Hook): object {
  return {
    Command: command,
    Env: env.length > 0 ? env : undefined,
    User: user || undefined,
    Dir: dir || undefined,
    Privileged: privileged || undefined,
  };
}

export const HOOKS: ValueType<readonly Hook[]> = {
  kind: "string",
  parse: (text) => jsonObjects(text, ["Command", "Env", "User", "Dir", "Privileged"]).map(readHook),
  format: (hooks) => JSON.stringify(hooks.map(hookJson)),
};
