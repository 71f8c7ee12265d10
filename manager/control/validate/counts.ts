/** Limits for the parts of a spec that the leader processes once per task or node (docs/api.md#limits). */
import { invalid } from "../../../lib/errors.ts";
import { workloadOf, allOf } from "../../../model/workload.ts";
import type { ServiceSpec } from "../../../proto/generated.ts";
import { containersOf } from "../../../model/containers.ts";

/** Maximum number of entries in each such list. */
const ENTRIES_MAX = 1_000;
/** Each preference is a level of the tree of nodes. */
const PREFERENCES_MAX = 100;
/** Enough for the port range 10000-20000 of a telephony server. */
const PORTS_MAX = 10_240;
const SECRET_VARIABLES_MAX = 200;
const SCHEDULE_CHARS_MAX = 1_024;
/** Maximum length of the templates that managers expand: the host name and the mount sources. */
const TEMPLATE_CHARS_MAX = 16_384;

/** Maximum number of actions in the other templates, which are checked on every change. */
const ACTIONS_MAX = 10_000;

type Count = readonly [what: string, count: number, max: number];

function actionsIn(texts: readonly string[]): number {
  let count = 0;
  for (const text of texts)
    for (let at = text.indexOf("{{"); at >= 0; at = text.indexOf("{{", at + 2)) count++;
  return count;
}

function countsOf(spec: ServiceSpec | null): readonly Count[] {
  const { placement, networks = [], resources } = spec?.task ?? {};
  const mounts = allOf(spec?.task, "mounts");
  const env = allOf(spec?.task, "env");
  const hostname = workloadOf(spec?.task)?.hostname ?? "";
  const secretEnv = containersOf(spec?.task).flatMap((one) => one.secretEnv);
  const templates = [hostname, ...mounts.map(({ source }) => source)].filter((text) =>
    text.includes("{{"),
  );
  const lists = {
    mounts,
    secrets: allOf(spec?.task, "secrets"),
    configs: allOf(spec?.task, "configs"),
    networks,
    "network aliases": networks.flatMap(({ aliases }) => aliases),
    constraints: placement?.constraints,
    platforms: placement?.platforms,
    affinities: placement?.affinities,
    "generic resources": resources?.reservations?.generic,
    dependencies: spec?.dependsOn,
    "update steps": spec?.release?.steps,
  };
  const schedule = Math.max(spec?.schedule?.cron.length ?? 0, spec?.volumeBackup?.cron.length ?? 0);
  return [
    ...Object.entries(lists).map(([what, list]): Count => [what, list?.length ?? 0, ENTRIES_MAX]),
    ["secret variables", secretEnv.length, SECRET_VARIABLES_MAX],
    ["ports", spec?.endpoint?.ports.length ?? 0, PORTS_MAX],
    ["placement preferences", placement?.preferences.length ?? 0, PREFERENCES_MAX],
    [
      "actions in templates",
      actionsIn([...env, ...mounts.map(({ target }) => target)]),
      ACTIONS_MAX,
    ],
    ["characters in a schedule", schedule, SCHEDULE_CHARS_MAX],
    [
      "characters in the templates of its host name and mounts",
      templates.join("").length,
      TEMPLATE_CHARS_MAX,
    ],
  ];
}

/** Refuses a spec that exceeds a limit, unless the stored spec `before` exceeds it at least as much. */
export function checkCounts(spec: ServiceSpec, before: ServiceSpec | null): void {
  for (const [at, [what, count, max]] of countsOf(spec).entries())
    if (count > max && count > (countsOf(before)[at]?.[1] ?? 0))
      throw invalid(
        `a service can have at most ${max} ${what}, not ${count}: use fewer, or split the service`,
      );
}
