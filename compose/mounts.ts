import { cleanPath } from "../contract/bind-mount.ts";
import type { Mount } from "../contract/api/service-types.ts";
import type { Value } from "./document.ts";
import type { Place } from "./problems.ts";
import { digestOf } from "../contract/name-digest.ts";
import { STACK_LABEL } from "../contract/api/labels.ts";
import { pick } from "./present.ts";
import { Section } from "./section.ts";
import type { ServiceContext } from "./service-context.ts";

const PROPAGATIONS = ["rprivate", "private", "rshared", "shared", "rslave", "slave"];
/** The options of the short form that take effect. */
const OPTIONS = ["ro", "rw", "nocopy", ...PROPAGATIONS];
/**
 * The options that have no effect and restrict nothing, so a warning is enough. Any other is refused, although Docker's
 * tools ignore even `noexec` and a misspelt `ro`.
 */
const WITHOUT_EFFECT = ["z", "Z", "cached", "delegated", "consistent", "exec", "suid", "dev", "U"];
const TYPES = ["volume", "bind", "tmpfs", "npipe", "cluster", "image"];
/** The colon after the drive letter of a Windows path is not a separator. */
const PART = /([A-Za-z]:[\\/][^:]*|[^:]*)(?::|$)/g;

/** A volume of a service in its short or its long form. */
interface VolumeUse {
  readonly type: string;
  readonly source: string;
  readonly target: string;
  readonly readOnly?: boolean;
  readonly consistency?: string;
  readonly bind?: NonNullable<Mount["BindOptions"]>;
  readonly labels?: Readonly<Record<string, string>>;
  readonly noCopy?: boolean;
  readonly subpath?: string;
  readonly tmpfsBytes?: number;
  readonly tmpfsMode?: number;
  /** Options of the short form that a swarm ignores. */
  readonly ignored?: readonly string[];
}

/** Whether the source of a short form is a path on the node, and not the name of a volume. */
function isPath(source: string): boolean {
  return /^(?:[./~]|[A-Za-z]:[\\/]|\\\\)/.test(source);
}

/** Reads `[SOURCE:]TARGET[:OPTIONS]`. */
export function parseVolume(text: string): VolumeUse {
  const parts = [...text.matchAll(PART)].map((match) => match[1] ?? "");
  // The end of the text matches once more.
  if (parts.length > 1 && parts.at(-1) === "") parts.pop();
  const [first = "", second, options = "", ...rest] = parts;
  if (first === "" || second === "" || rest.length > 0)
    throw new Error(
      `"${text}" is not a valid volume: write SOURCE:TARGET, or SOURCE:TARGET:ro to mount it read-only`,
    );
  if (second === undefined) return { type: "volume", source: "", target: first };
  const given = options.split(",").filter((option) => option !== "");
  const propagation = given.find((option) => PROPAGATIONS.includes(option));
  return {
    type: isPath(first) ? "bind" : "volume",
    source: first,
    target: second,
    ...(given.includes("ro") && { readOnly: true }),
    ...(given.includes("nocopy") && { noCopy: true }),
    ...(propagation !== undefined && { bind: { Propagation: propagation } }),
    ignored: given.filter((option) => !OPTIONS.includes(option)),
  };
}

function bindOptionsOf(bind: Section): Mount["BindOptions"] {
  const recursive = bind.word("recursive", ["enabled", "disabled", "writable", "readonly"]);
  const options = {
    ...pick("Propagation", bind.text("propagation")),
    ...(bind.tolerant().flag("create_host_path") && { CreateMountpoint: true }),
    ...(recursive === "disabled" && { NonRecursive: true }),
    ...(recursive === "writable" && { ReadOnlyNonRecursive: true }),
    ...(recursive === "readonly" && { ReadOnlyForceRecursive: true }),
  };
  bind.ignore({ selinux: "has no effect in a swarm" });
  return Object.keys(options).length > 0 ? options : undefined;
}

function longForm(section: Section): VolumeUse | undefined {
  const type = section.value("type") ? section.word("type", TYPES) : "volume";
  if (type === undefined) return undefined;
  const volume = section.section("volume");
  const bind = section.section("bind");
  const tmpfs = section.section("tmpfs");
  const image = section.section("image");
  const readOnly = section.flag("read_only");
  const use: VolumeUse = {
    type,
    source: section.text("source") ?? "",
    target: section.text("target") ?? "",
    ...(readOnly && { readOnly }),
    ...pick("consistency", section.text("consistency")),
    ...pick("bind", bind && bindOptionsOf(bind)),
    ...pick("labels", volume?.tolerant().labels("labels")),
    ...pick("noCopy", volume?.flag("nocopy")),
    ...pick("subpath", volume?.text("subpath") ?? image?.text("subpath")),
    ...pick("tmpfsBytes", tmpfs?.bytes("size")),
    ...pick("tmpfsMode", tmpfs?.number("mode")),
  };
  for (const options of [volume, bind, tmpfs, image]) options?.finish();
  section.finish();
  for (const [name, options] of Object.entries({ volume, bind, tmpfs, image }))
    if (options && name !== type && !(type === "npipe" && name === "bind"))
      section.error(name, `a mount of type ${type} does not have these options`);
  return use;
}

/** The mounts of a service. As in Compose, the last one for a target counts. */
export function mountsOf(service: Section, context: ServiceContext): readonly Mount[] {
  const mounts = service.list("volumes").flatMap((item) => {
    const use = read(service, item, context);
    if (!use) return [];
    for (const option of use.ignored ?? [])
      if (WITHOUT_EFFECT.includes(option))
        context.problems.warn(
          item.at,
          `the option "${option}" of a volume has no effect in a swarm`,
        );
      else service.refuse("volumes", `the options of a mount are ${OPTIONS.join(", ")}`, option);
    if (use.target === "" && use.type !== "cluster")
      service.error(
        "volumes",
        `the volume "${use.source}" has no target, the path in the container`,
      );
    const mount = toMount(use, item.at, service, context);
    if (mount?.Type === "bind" && item.kind === "scalar")
      context.shortPaths.add(mount.Source ?? "");
    return mount ? [mount] : [];
  });
  const byTarget = new Map(mounts.map((one) => [one.Target?.replace(/\/$/, "") ?? one, one]));
  return [...byTarget.values()];
}

function read(service: Section, item: Value, context: ServiceContext): VolumeUse | undefined {
  const { problems } = context;
  if (item.kind === "mapping")
    return longForm(new Section(item, `${service.path}.volumes`, problems));
  if (item.kind === "list") {
    service.error("volumes", "each volume must be a text or have fields");
    return undefined;
  }
  try {
    // `v:/path` looks like a Windows drive, unless the file has a volume named v.
    const [, letter = "", rest = ""] = /^([A-Za-z]):(\/.*)$/s.exec(item.text) ?? [];
    if (context.volume(letter)) return { ...parseVolume(`volume:${rest}`), source: letter };
    return parseVolume(item.text);
  } catch (error) {
    problems.error(item.at, (error as Error).message);
    return undefined;
  }
}

function toMount(
  use: VolumeUse,
  at: Place,
  service: Section,
  context: ServiceContext,
): Mount | undefined {
  const { type, target, readOnly, consistency, noCopy, subpath } = use;
  const mount = (source: string, options: object = {}): Mount => ({
    Type: type,
    ...(source !== "" && { Source: source }),
    ...(target !== "" && { Target: target }),
    ...(readOnly && { ReadOnly: true }),
    ...(consistency !== undefined && { Consistency: consistency }),
    ...options,
  });
  if (type === "bind" || type === "npipe") {
    if (use.source === "")
      service.error("volumes", `the mount at ${target} has no source`, "missing-field");
    const path = type === "bind" ? context.pathOf(use.source, at) : use.source;
    const isOfProject =
      context.isCompose && type === "bind" && !/^([/~\\]|[A-Za-z]:)/.test(use.source);
    // Two spellings of a directory must not become two volumes.
    const source = isOfProject ? path.replace(/(?<=.)\/$/, "") : path;
    if (isOfProject) context.relativePaths.set(source, at);
    return mount(source, pick("BindOptions", use.bind));
  }
  if (type === "tmpfs") {
    if (use.source !== "") service.error("volumes", "a tmpfs has no source");
    const options = {
      ...(use.tmpfsBytes !== undefined && { SizeBytes: use.tmpfsBytes }),
      ...(use.tmpfsMode !== undefined && { Mode: use.tmpfsMode }),
    };
    return mount("", Object.keys(options).length > 0 ? { TmpfsOptions: options } : {});
  }
  if (type === "image")
    return mount(use.source, subpath === undefined ? {} : { ImageOptions: { Subpath: subpath } });
  if (use.source === "" && context.isCompose) {
    // Compose passes an anonymous volume on to the container's successor, so it gets a name here. Data is found by this
    // name, so the naming scheme must never change.
    const owner = service.path.replace(/^services\./, "").replaceAll(/[^\w.-]/g, "-");
    const name = `${context.stack}_${owner}${unnamedSuffix(target)}`;
    context.problems.warn(at, `the volume at ${target} has no name, so it is kept as ${name}`);
    const Labels = { ...use.labels, [STACK_LABEL]: context.stack };
    return mount(name, { VolumeOptions: { ...pick("NoCopy", noCopy), Labels } });
  }
  if (use.source === "") return mount("");
  if (type === "cluster" && use.source.startsWith("group:"))
    return mount(use.source, { ClusterOptions: {} });
  const volume = context.volume(use.source);
  if (!volume) {
    service.error(
      "volumes",
      `${use.source} is not defined under the top-level volumes: add "volumes: { ${use.source}: }"`,
    );
    return undefined;
  }
  if (type === "cluster") return mount(volume.name, { ClusterOptions: {} });
  return mount(volume.name, {
    VolumeOptions: {
      ...(noCopy && { NoCopy: true }),
      ...(subpath !== undefined && { Subpath: subpath }),
      ...(!volume.isExternal && { Labels: { ...use.labels, ...volume.labels } }),
      ...(volume.driver && { DriverConfig: volume.driver }),
    },
  });
}

/** How the source of a volume without a name ends in Compose mode. */
export function unnamedSuffix(target: string): string {
  return `.${digestOf(cleanPath(target))}.{{.Task.Slot}}`;
}
