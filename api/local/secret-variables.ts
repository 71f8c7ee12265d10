/** Keeps the values of secret variables (environment variables set from secrets) out of the local engine's answers. */
import { entriesOf } from "../../contract/api/host-access.ts";
import { SECRET_ENV_LABEL } from "../../contract/api/labels.ts";
import { variableOf } from "../../model/secret-env.ts";
import { forbidden } from "../request-error.ts";

/** The parts of an inspected container that may have its environment. */
export interface Configured {
  readonly Config?: {
    readonly Env?: readonly string[] | null;
    readonly Labels?: Readonly<Record<string, string>> | null;
  } | null;
  readonly State?: { readonly Health?: { readonly Log?: readonly object[] | null } | null } | null;
}

const REDACTED = "<redacted>";

/** The container with a placeholder for the value of each secret variable, and for output that could print one. */
export function redacted<T extends Configured>(container: T): T {
  const { Config, State } = container;
  const names = new Set(entriesOf(Config?.Labels?.[SECRET_ENV_LABEL]).map(variableOf));
  if (names.size === 0) return container;
  const Env = Config?.Env?.map((entry) =>
    names.has(variableOf(entry)) ? `${variableOf(entry)}=${REDACTED}` : entry,
  );
  const Log = State?.Health?.Log?.map((check) => ({ ...check, Output: REDACTED }));
  const health = Log && { State: { ...State, Health: { ...State?.Health, Log } } };
  return { ...container, Config: { ...Config, Env }, ...health };
}

/** Arguments with which `ps` prints no environment. That takes BSD's option `e`, or the column `environ`. */
const PLAIN_PS_ARGS = /^(?:-ef?|-?[aflwux]*|(?:-e?|ax)o (?!.*env)[a-z_%,]+)$/;

/** Throws 403 if `docker top` may print environments. For all but admins, who can run any command in a container. */
export function checkPsArgs(query: URLSearchParams): void {
  if (!query.getAll("ps_args").every((args) => PLAIN_PS_ARGS.test(args)))
    throw forbidden(
      "only admins may use these arguments of ps, which could show secret variables: use -ef, aux or -o COLUMNS",
    );
}
