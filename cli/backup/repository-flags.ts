import { readDotEnv } from "../../compose/dot-env.ts";
import { Problems } from "../../compose/problems.ts";
import type { OffsiteRequest } from "../../contract/api/offsite-types.ts";
import { invalid } from "../../lib/errors.ts";
import { checkAccess, type RepositoryAccess } from "../../contract/offsite/repository.ts";
import type { SwarmCommand } from "../command.ts";
import { readText, type Context } from "../context.ts";
import { textFlag } from "../flags/option.ts";

/** The credentials of a repository. They are never arguments, because other users can see those. */
export interface RepositoryFlags {
  readonly envFile?: string;
  readonly passwordFile: string;
}

export function addRepositoryFlags(command: SwarmCommand): SwarmCommand {
  return command
    .argument("REPOSITORY")
    .addOptions(
      textFlag(
        "env-file",
        "File with restic's variables for the storage, such as AWS_ACCESS_KEY_ID=…",
        "file",
      ),
      textFlag(
        "password-file",
        "File with the repository's password; - for standard input",
        "file",
      ).makeOptionMandatory(),
    );
}

async function readVariables(
  file: string,
  context: Context,
): Promise<Readonly<Record<string, string>>> {
  const problems = new Problems();
  const values = readDotEnv(await readText(file, context), file, () => undefined, problems);
  // A warning means that a part of a credential was taken for an unset variable.
  const [problem] = problems.all;
  if (!problem) return Object.fromEntries(values);
  const text = `${file}:${problem.at.line}: write NAME=value, and a value with "$" in single quotes`;
  throw invalid(text);
}

/** Reads the files that the flags name. The password is trimmed, as restic's own --password-file is. */
export async function readAccess(
  repository: string,
  { envFile, passwordFile }: RepositoryFlags,
  context: Context,
): Promise<RepositoryAccess> {
  if (envFile === "-" && passwordFile === "-")
    throw invalid("only one of --env-file and --password-file can be standard input");
  const password = (await readText(passwordFile, context)).trim();
  const env = envFile === undefined ? {} : await readVariables(envFile, context);
  const access = { repository, password, env };
  checkAccess(access);
  return access;
}

/** The same settings as the API takes them. */
export function accessBody({ repository, password, env }: RepositoryAccess): OffsiteRequest {
  return { Repository: repository, Password: password, Env: env };
}
