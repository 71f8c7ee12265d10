/** Derives from a stack's stored files what releases before 0.6.0 did not record about its services and volumes. */
import { resolve } from "node:path/posix";
import type { Labels } from "../../contract/api/base-types.ts";
import { COMPOSE_LABEL } from "../../contract/api/labels.ts";
import { ORDER_FIELDS } from "../../contract/api/stack-record-types.ts";
import { volumeNameOf } from "../../contract/directory-volume.ts";
import { optionValue } from "../../contract/options/option-value.ts";
import { SERVICE_OPTIONS } from "../../contract/options/table.ts";
import { HTTPS_LABEL } from "../../contract/sites/site-option.ts";
import { GIVEN_SITES_LABEL, isSetting } from "../../contract/stack-settings.ts";
import { make } from "../../proto/codec.ts";
import type { ServiceSpec, StackService, StackVolume } from "../../proto/generated.ts";
import { writtenIn } from "./written-settings.ts";

/** The fields of the stored files, formats 1 to 4, that are read here. */
interface Kept {
  readonly Files?: readonly { readonly Data: string }[];
  readonly Inputs?: {
    readonly Directory?: string;
    readonly Texts?: Labels;
    readonly Paths?: Readonly<Record<string, { readonly Kind?: string; readonly Files?: unknown }>>;
  };
}

export interface LabelledService {
  readonly name: string;
  /** As the API shows them: with the options that are stored in fields. */
  readonly labels: Readonly<Record<string, unknown>>;
}

export function labelled(spec: ServiceSpec): LabelledService {
  const { name = "", labels } = spec.annotations ?? {};
  const options = Object.entries(SERVICE_OPTIONS)
    .map(([label, option]) => [label, optionValue(spec, option)] as const)
    .filter(([, value]) => value !== undefined);
  return { name, labels: { ...labels, ...Object.fromEntries(options) } };
}

/** A damaged text says nothing about the services. It is kept all the same, and clients report it. */
function parse(files: string): Kept {
  try {
    return (JSON.parse(files) as Kept | null) ?? {};
  } catch {
    return {};
  }
}

/** Where the settings of `services` came from, given the kept `files` that they were deployed from. */
export function serviceEntries(
  stack: string,
  services: readonly LabelledService[],
  files: string,
): readonly StackService[] {
  const { Files = [], Inputs } = parse(files);
  const texts = Files.map(({ Data }) => Buffer.from(Data, "base64").toString());
  const others = Object.values(Inputs?.Texts ?? {});
  const isInFiles = writtenIn(texts, others);
  const isOrderChosen = [...texts, ...others].some((text) => text.includes("start-first"));
  return services.map(({ name, labels }) => {
    const isWritten = (label: string): boolean =>
      isSetting(label) &&
      !(label === HTTPS_LABEL && labels[GIVEN_SITES_LABEL]) &&
      isInFiles(name.slice(`${stack}_`.length), label);
    const isInferred = labels[COMPOSE_LABEL] === "true" && !isOrderChosen;
    return make("StackService", {
      name,
      written: Object.keys(labels).filter(isWritten),
      inferred: isInferred ? Object.values(ORDER_FIELDS) : [],
    });
  });
}

/** The volumes that take the place of the Compose project's bind-mounted directories. */
export function directoryVolumes(stack: string, files: string): readonly StackVolume[] {
  const { Directory = "/", Paths = {} } = parse(files).Inputs ?? {};
  return Object.entries(Paths).flatMap(([path, { Kind, Files }]) => {
    if (Files || (Kind !== "directory" && Kind !== "missing")) return [];
    const name = volumeNameOf(stack, path);
    return make("StackVolume", { name, volume: name, path: resolve(Directory, path) });
  });
}
