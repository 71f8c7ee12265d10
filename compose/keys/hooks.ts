/** `pre_start`, `post_start` and `pre_stop`. */
import {
  INIT_STEPS,
  PRE_START_LABEL,
  type ExtraContainer,
} from "../../contract/api/extra-containers.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { isLocalVolumeMount } from "../../contract/local-volume.ts";
import { HOOKS, type Hook } from "../../contract/options/hooks.ts";
import { containerSpec, wordsOf } from "../container.ts";
import { environmentOf } from "../environment.ts";
import { pick } from "../present.ts";
import type { Section } from "../section.ts";
import type { ServiceContext } from "../service-context.ts";
import { isAllowed, isProcess } from "./edit.ts";
import { withPrivileged } from "./host.ts";
import { secretIn, withSecretVariables } from "./secret-env.ts";

const HOOK_KEYS = ["command", "user", "privileged", "working_dir", "environment"];
const STEP_KEYS = [
  ...HOOK_KEYS,
  "image",
  "per_replica",
  "entrypoint",
  "env_file",
  "volumes",
  "secrets",
  "configs",
];

function refuseOthers(section: Section, keys: readonly string[], what: string): void {
  for (const key of section.mapping.entries.keys())
    if (!keys.includes(key) && !key.startsWith("x-"))
      section.error(key, `${what} can set only ${keys.join(", ")}`, "not-supported");
}

function hookOf(hook: Section, context: ServiceContext): Hook {
  refuseOthers(hook, HOOK_KEYS, "a hook");
  const command = wordsOf(hook, "command", context);
  if (!command[0]) hook.error("command", "each hook needs a command");
  const env = environmentOf(hook, context);
  for (const { variable } of env.flatMap((entry) => secretIn(entry, hook, context) ?? []))
    hook.error(
      "environment",
      `a hook cannot have secrets of its own: move ${variable} to the service's environment, which the hook inherits`,
      "not-supported",
    );
  return {
    command,
    env,
    user: hook.text("user") ?? "",
    dir: hook.text("working_dir") ?? "",
    privileged: hook.flag("privileged") === true && isAllowed(hook, "privileged", context),
  };
}

function stepOf(step: Section, main: ServiceSpec, context: ServiceContext): ExtraContainer {
  refuseOthers(step, STEP_KEYS, "an init step");
  const {
    Image,
    Labels: _,
    Privileges: __,
    ...own
  } = containerSpec(step, step.text("image") ?? "", context);
  if (!Image && !own.Command && !own.Args)
    step.error("command", "each init step needs a command or an image");
  const plain = {
    TaskTemplate: { ContainerSpec: { ...pick("Image", Image || undefined), ...own } },
  };
  const inherited = main.TaskTemplate.ContainerSpec?.Secrets;
  const volumes = step.value("volumes");
  const isReset =
    volumes?.kind === "list" && (volumes.items.length === 0 || volumes.tag === "override");
  // A step that runs once for the whole service may run on any node, away from the volumes. So with one replica, a step
  // that mounts a local volume runs in that replica's task by default.
  const mounts = [
    ...(own.Mounts ?? []),
    ...((!isReset && main.TaskTemplate.ContainerSpec?.Mounts) || []),
  ];
  const hasVolume = mounts.some(
    (mount) =>
      isLocalVolumeMount(mount) ||
      (!mount.ReadOnly && context.relativePaths.has(mount.Source ?? "")),
  );
  const isSingle = main.Mode?.Replicated && (main.Mode.Replicated.Replicas ?? 1) === 1;
  return {
    ...withSecretVariables(withPrivileged(plain, step, context), step, context, inherited),
    ...((step.flag("per_replica") ?? (hasVolume && isSingle)) && { PerReplica: true }),
    ...(isReset && { NoVolumes: true }),
  };
}

/** Adds the labels for the three keys. */
export function withHooks(
  spec: ServiceSpec,
  service: Section,
  context: ServiceContext,
): ServiceSpec {
  const Labels = { ...spec.Labels };
  const add = (key: string, label: string, textOf: (items: readonly Section[]) => string): void => {
    const items = service.items(key);
    if (items.length === 0) return;
    if (isProcess(spec))
      service.error(key, "only containers can have it, and this service is a process");
    if (Labels[label]) service.error(key, `the label ${label} is set too: remove one of them`);
    Labels[label] = textOf(items);
  };
  const hooks = (items: readonly Section[]): string =>
    HOOKS.format(items.map((item) => hookOf(item, context)));
  add("pre_start", PRE_START_LABEL, (items) =>
    INIT_STEPS.format(items.map((item) => stepOf(item, spec, context))),
  );
  add("post_start", "skep.post-start", hooks);
  add("pre_stop", "skep.pre-stop", hooks);
  return { ...spec, Labels };
}
