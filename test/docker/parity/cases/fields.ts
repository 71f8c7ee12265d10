import { del, get, post, type Step } from "../step.ts";
import { FULL } from "./services.ts";

type Path = readonly string[];

const SPEC = {
  ...FULL,
  TaskTemplate: {
    ...FULL.TaskTemplate,
    RestartPolicy: { Condition: "any", Delay: 1e9, MaxAttempts: 3, Window: 2e9 },
  },
  Mode: { Replicated: { Replicas: 2 } },
  UpdateConfig: FULL.RollbackConfig,
  EndpointSpec: { Mode: "vip" },
};

/** Values of a wrong type, or out of range, for most fields. */
const VALUES = [null, "x", -1];

/** Values with which no task could start, or whose meaning would be a guess. Docker accepts them. */
const REFUSED: readonly RegExp[] = [
  /Ulimits\.0\.(Name null|Name "x"|Soft -1|Hard null)$/,
  /(StopGracePeriod|SizeBytes|Pids|ResourceSpec\.Value) -1$/,
  /RollbackConfig\.(Delay|Monitor|MaxFailureRatio) -1$/,
  /(Isolation|Seccomp\.Mode|AppArmor\.Mode) "x"$/,
  /TmpfsOptions\.Options\.0\.0 null$/,
  /(Mounts\.\d\.Target|ResourceSpec\.Kind|SpreadDescriptor) null$/,
];
/** Docker shows a default that was not given. */
const SHOWN = /(Propagation|Seccomp\.Mode|AppArmor\.Mode) null$/;
const WHY = "no task could start, or a typing error would go unnoticed";

/** The paths of all values in `value` that are neither lists nor objects. */
function leaves(value: unknown, path: Path = []): readonly Path[] {
  if (typeof value !== "object" || value === null) return [path];
  return Object.entries(value).flatMap(([key, inner]) => leaves(inner, [...path, key]));
}

function replaced(value: unknown, [key = "", ...rest]: Path, by: unknown): unknown {
  const inner = (value as Readonly<Record<string, unknown>>)[key];
  const next = rest.length === 0 ? by : replaced(inner, rest, by);
  return Array.isArray(value)
    ? value.with(Number(key), next)
    : { ...(value as object), [key]: next };
}

/** A service in which one value is replaced. */
function withValue(path: Path, value: unknown): readonly Step[] {
  const name = `${path.join(".")} ${JSON.stringify(value)}`;
  const create = post("/services/create", replaced(SPEC, path, value));
  if (REFUSED.some((pattern) => pattern.test(name)))
    return [{ ...create, differs: { status: 400, why: WHY } }, del("/services/full", GONE)];
  const read = get("/services/full", { compare: SHOWN.test(name) ? "nothing" : "all" });
  return [create, read, del("/services/full")];
}

const GONE = { differs: { status: 404, why: WHY } };

/** Every value of a service replaced by others. */
export const EACH_FIELD: readonly Step[] = leaves(SPEC)
  .filter(([first]) => first !== "Name")
  .flatMap((path) => VALUES.flatMap((value) => withValue(path, value)));
