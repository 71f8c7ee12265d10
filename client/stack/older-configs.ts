/**
 * Before 0.6.0, a stack's kept files were in the config `STACK.compose.N`, and what a rollback returns to in `STACK.previous.N`.
 * They are read until a deployment has replaced them, and written while some manager cannot store a stack's record.
 */
import { STACK_FILES_LABEL, STACK_LABEL } from "../../contract/api/labels.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import type { SecretOrConfig } from "../../contract/api/types.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { send } from "../api.ts";
import type { Work } from "../work.ts";
import { versionOf } from "./file-versions.ts";

type Configs = readonly SecretOrConfig[];

const filesNumber = ({ Spec }: SecretOrConfig): number =>
  Number(Spec.Labels?.[STACK_FILES_LABEL]) || 0;

const previousNumber = (stack: string, { Spec }: SecretOrConfig): number =>
  Spec.Labels?.[STACK_FILES_LABEL] ? (versionOf(Spec.Name, `${stack}.previous`) ?? 0) : 0;

/** There are several only after an interrupted deployment. */
function newestFirst(configs: Configs, numberOf: (config: SecretOrConfig) => number): Configs {
  return configs.filter((one) => numberOf(one) > 0).toSorted((a, b) => numberOf(b) - numberOf(a));
}

export function filesIn(configs: Configs): Configs {
  return newestFirst(configs, filesNumber);
}

export function previousIn(stack: string, configs: Configs): Configs {
  return newestFirst(configs, (one) => previousNumber(stack, one));
}

export function textOf({ Spec }: SecretOrConfig): string {
  return Buffer.from(Spec.Data ?? "", "base64").toString();
}

/** The labels that all services have, so that a role that is limited to one of them can access the config too. */
function commonLabels(services: readonly ServiceSpec[]): Readonly<Record<string, string>> {
  const common = Object.entries(services[0]?.Labels ?? {}).filter(
    ([key, value]) =>
      !/^(?:skep|com\.docker)\./.test(key) &&
      services.every(({ Labels }) => Labels?.[key] === value),
  );
  return Object.fromEntries(common);
}

export interface ConfigTexts {
  readonly stack: string;
  readonly configs: Configs;
  readonly specs: readonly ServiceSpec[];
  /** Empty if the stack is to have none. */
  readonly files: string;
  readonly previous: string;
  readonly isRelease: boolean;
}

/**
 * Runs `deploy` between writing the new configs and removing the old ones. Names are unique, so of several deployments on one
 * state, only one creates the next config for the files. It is removed again if `deploy` fails. The other one stays, so that
 * a deployment that fails halfway can be rolled back.
 * @throws SwarmError `exists` if another deployment was first
 */
export async function withConfigs<T>(
  { api, onWarning }: Work,
  { stack, configs, specs, files, previous, isRelease }: ConfigTexts,
  deploy: () => Promise<T>,
): Promise<T> {
  const orWarn =
    (effect: string) =>
    (error: unknown): undefined => {
      if (!isSwarmError(error, "invalid", "not-found", "denied", "exhausted")) throw error;
      onWarning(`${effect}: ${error.message}`);
    };
  const create = async (Name: string, value: string, text: string): Promise<string> => {
    const Labels = { ...commonLabels(specs), [STACK_LABEL]: stack, [STACK_FILES_LABEL]: value };
    const body = { Name, Labels, Data: Buffer.from(text).toString("base64") };
    return (await send(api, "POST /configs/create", { body })).ID;
  };
  const remove = async (ids: readonly string[]): Promise<void> => {
    for (const id of ids)
      await send(api, "DELETE /configs/:id", { id }).catch(
        orWarn("An old config of the stack stays"),
      );
  };
  const idsOf = (all: Configs): readonly string[] => all.map(({ ID }) => ID);
  const [oldFiles, oldPrevious] = [filesIn(configs), previousIn(stack, configs)];
  const number = (oldFiles[0] ? filesNumber(oldFiles[0]) : 0) + 1;
  const made =
    isRelease && files !== ""
      ? await create(`${stack}.compose.${number}`, String(number), files).catch(
          orWarn("The Compose files could not be kept with the stack"),
        )
      : undefined;
  try {
    if (previous !== (oldPrevious[0] ? textOf(oldPrevious[0]) : "")) {
      const next = (oldPrevious[0] ? previousNumber(stack, oldPrevious[0]) : 0) + 1;
      if (previous !== "")
        await create(`${stack}.previous.${next}`, "previous", previous).catch(
          orWarn("This deployment cannot be rolled back as a whole"),
        );
      await remove(idsOf(oldPrevious));
    }
    const result = await deploy();
    await remove(idsOf(oldFiles.slice(isRelease ? 0 : 1)));
    return result;
  } catch (error) {
    await remove(made ? [made] : []);
    throw error;
  }
}
