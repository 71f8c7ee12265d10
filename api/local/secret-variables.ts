/** Keeps the values of secret variables out of the local engine's answers. */
import { entriesOf } from "../../lib/docker-api/host-access.ts";
import { SECRET_ENV_LABEL } from "../../lib/docker-api/labels.ts";
import { variableOf } from "../../model/secret-env.ts";
import { RequestError } from "../request-error.ts";

/** The part of an inspected container that has its environment. */
export interface Configured {
  readonly Config?: {
    readonly Env?: readonly string[] | null;
    readonly Labels?: Readonly<Record<string, string>> | null;
  } | null;
}

/** The container with a placeholder for the value of each secret variable. */
export function redacted<T extends Configured>(container: T): T {
  const { Config } = container;
  const names = new Set(entriesOf(Config?.Labels?.[SECRET_ENV_LABEL]).map(variableOf));
  if (names.size === 0) return container;
  const Env = Config?.Env?.map((entry) =>
    names.has(variableOf(entry)) ? `${variableOf(entry)}=<redacted>` : entry,
  );
  return { ...container, Config: { ...Config, Env } };
}

/** Arguments with which `ps` prints no environment. That takes BSD's option `e`, or the column `environ`. */
const PLAIN_PS_ARGS = /^(?:-ef?|-?[aflwux]*|(?:-e?|ax)o (?!.*env)[a-z_%,]+)$/;

/** Throws 403 if `docker top` may print environments. For all but admins, who can run any command in a container. */
export function checkPsArgs(query: URLSearchParams): void {
  if (!query.getAll("ps_args").every((args) => PLAIN_PS_ARGS.test(args)))
    throw new RequestError(
      403,
      "only admins may use these arguments of ps, which could show secret variables: use -ef, aux or -o COLUMNS",
    );
}
