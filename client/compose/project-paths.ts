/**
 * In Compose mode, relative paths do not refer to the nodes. Files and read-only directories travel with the release, as
 * secrets, because viewers can read configs and such files often have passwords. Writable directories become volumes.
 */
import { basename, join, relative } from "node:path/posix";
import { mapContainers, withContainer } from "../../contract/api/extra-containers.ts";
import { BYTES_LIMITS } from "../../contract/api/object-rules.ts";
import type { Mount, ServiceSpec } from "../../contract/api/service-types.ts";
import { isProcess, mountsIn } from "./keys/edit.ts";
import { digestOf } from "./name-digest.ts";
import { entriesOf } from "../../contract/api/host-access.ts";
import { isDeclaredData } from "../../contract/bind-mount.ts";
import { DATA_LABEL, STACK_LABEL } from "../../contract/api/labels.ts";
import type { StackFile } from "./objects.ts";
import type { Place, Problems } from "./problems.ts";

/** The most files that one directory may send along. Each becomes an object of the swarm, and a mount. */
export const PROJECT_FILES_MAX = 200;

/** A file, by its path below the one that is mounted; empty if that is the file itself. This is a stored format. */
export interface ProjectFile {
  readonly Path: string;
  readonly Mode: number;
  readonly UID: number;
  readonly GID: number;
}

/** What is at a path of the project. `other` is a socket, a pipe or a device. This is a stored format. */
export type PathKind = "file" | "directory" | "missing" | "other";

/** The project's folder. Paths are absolute. */
export interface Project {
  /** Undefined if it is not known. */
  readonly kindOf: (path: string) => PathKind | undefined;
  /** The files at or below `path` but not below `except`, sorted. It may stop after more than {@link PROJECT_FILES_MAX}. */
  readonly filesIn: (path: string, except: readonly string[]) => readonly ProjectFile[];
}

/** A directory of the project that has become a volume. */
export interface DataDirectory {
  readonly path: string;
  /** The path as the files would write it. */
  readonly shown: string;
  readonly volume: string;
  /** The directories in it that are mounted by themselves. */
  readonly subpaths: readonly string[];
}

export interface PathContext {
  readonly stack: string;
  readonly directory: string;
  readonly project: Project;
  /** The sources of bind mounts that were written as relative paths. */
  readonly relativePaths: ReadonlyMap<string, Place>;
  /** Those of services whose profiles are off. They count, so that a directory is the same thing with any profiles. */
  readonly inactiveMounts: readonly Mount[];
  readonly readFile: (path: string, at: Place) => Uint8Array | undefined;
  readonly problems: Problems;
}

/** The services without their relative bind mounts, and what has taken their place. */
export interface Relocated {
  readonly services: readonly ServiceSpec[];
  readonly secrets: readonly StackFile[];
  readonly directories: readonly DataDirectory[];
  /** A sentence about each path that is sent along. */
  readonly notes: readonly string[];
}

/** A file as a container gets it. */
interface Sent {
  readonly name: string;
  readonly File: { Name: string; UID: string; GID: string; Mode: number };
}

/** Leaves room in a name for a digest and a version. */
const STEM_CHARS_MAX = 48;
const TOO_MUCH = "build it into an image, or mount an absolute path of the nodes";
/** A swarm stores no empty secret, but a template can yield one. */
const EMPTY_FILE = { data: Buffer.from('{{""}}'), templating: { Name: "golang" } };

const isWithin = (path: string, dir: string): boolean => !/^\.\.(\/|$)/.test(relative(dir, path));

/** Data is found by this name, so it depends on nothing but the path, and two paths never share one. */
export function volumeNameOf(stack: string, path: string): string {
  const plain = path.replaceAll("/", ".");
  if (/^[\w/-]*$/.test(path)) return `${stack}_dir${plain && `.${plain}`}`;
  return `${stack}_dir-${digestOf(path)}.${plain.replaceAll(/[^\w.-]/g, "-")}`;
}

class Relocation {
  readonly files = new Map<string, StackFile>();
  readonly notes = new Set<string>();
  /** The outermost writable directories, with their subpaths. Whatever is mounted from within one shares its volume. */
  readonly #roots: ReadonlyMap<string, Set<string>>;
  readonly #used = new Set<string>();
  readonly #context: PathContext;

  constructor(services: readonly ServiceSpec[], context: PathContext) {
    this.#context = context;
    const writable = [...services.flatMap(mountsIn), ...context.inactiveMounts]
      .filter((mount) => !mount.ReadOnly && this.#isDirectory(mount))
      .map(({ Source = "" }) => Source);
    const isOuter = (path: string): boolean =>
      writable.every((other) => other === path || !isWithin(path, other));
    this.#roots = new Map(writable.filter(isOuter).map((path) => [path, new Set()]));
  }

  get directories(): readonly DataDirectory[] {
    return [...this.#roots]
      .filter(([path]) => this.#used.has(path))
      .map(([path, subpaths]) => {
        const shown = this.#shown(path);
        return { path, shown, volume: this.#volumeOf(path), subpaths: [...subpaths] };
      });
  }

  container(spec: ServiceSpec): ServiceSpec {
    const { Mounts: given = [], Secrets = [] } = spec.TaskTemplate.ContainerSpec ?? {};
    if (!given.some((mount) => this.#placeOf(mount))) return spec;
    const parts = given.map((mount) => this.#mount(mount));
    // A mount inside a directory hides the directory's own files there.
    const isHidden = (path: string, at: number): boolean =>
      given.some(
        ({ Target = "" }, other) =>
          other !== at && isWithin(path, Target) && isWithin(Target, given[at]?.Target ?? ""),
      );
    const sent = parts.flatMap((part, at) =>
      part.sent.filter(({ File }) => !isHidden(File.Name, at)),
    );
    const mounts = parts.flatMap((part, at) =>
      part.mounts.filter(({ Target = "" }) => !isHidden(Target, at)),
    );
    const files = sent.map(({ File, name }) => ({ File, SecretID: "", SecretName: name }));
    return withContainer(spec, { Mounts: mounts, Secrets: [...Secrets, ...files] });
  }

  /** In Compose, replicas share a directory. Here each node would get a volume of its own. */
  checkReplicas(spec: ServiceSpec): void {
    const { Mode, TaskTemplate, Name } = spec;
    const count = Mode?.Replicated?.Replicas ?? Mode?.ReplicatedJob?.TotalCompletions ?? 1;
    const isPinned = TaskTemplate.Placement?.Constraints?.some((one) =>
      /^node\.(id|hostname) *==/.test(one),
    );
    if (isPinned || (count <= 1 && !Mode?.Global && !Mode?.GlobalJob)) return;
    for (const mount of mountsIn(spec)) {
      const { Source: source = "" } = mount;
      const at = this.#isDirectory(mount) && this.#placeOf(mount);
      if (
        at &&
        [...this.#roots.keys()].some((root) => isWithin(source, root) || isWithin(root, source))
      )
        this.#context.problems.error(
          at,
          `the replicas of ${Name} cannot share ${this.#shown(source)} across nodes: ` +
            "mount it read-only everywhere, or add a constraint such as node.hostname==NAME",
        );
    }
  }

  #placeOf({ Type, Source = "" }: Mount): Place | undefined {
    return Type === "bind" ? this.#context.relativePaths.get(Source) : undefined;
  }

  /** As in Compose, a path that is missing counts as a directory. */
  #isDirectory(mount: Mount): boolean {
    const kind = this.#placeOf(mount) && this.#context.project.kindOf(mount.Source ?? "");
    return kind === "directory" || kind === "missing";
  }

  #shown(path: string): string {
    const inner = relative(this.#context.directory, path);
    return inner.startsWith("../") ? inner : `./${inner}`;
  }

  #volumeOf(root: string): string {
    return volumeNameOf(this.#context.stack, relative(this.#context.directory, root));
  }

  #mount(mount: Mount): { readonly mounts: readonly Mount[]; readonly sent: readonly Sent[] } {
    const { Source: source = "", Target: target = "", ReadOnly } = mount;
    const { project, problems } = this.#context;
    const at = this.#placeOf(mount);
    const kind = at && project.kindOf(source);
    if (at && !kind)
      problems.error(
        at,
        `${this.#shown(source)} is new: deploy it from the project's folder with swarm up`,
      );
    if (!at || !kind || kind === "other") return { mounts: [mount], sent: [] };
    if (kind === "file") {
      const sent = this.#send(source, target, [], at);
      if (!ReadOnly && this.#context.readFile(source, at)?.length === 0)
        problems.error(
          at,
          `${this.#shown(source)} is empty, and a task could not write to it: mount its directory instead`,
        );
      return { mounts: [], sent };
    }
    const root = [...this.#roots.keys()].find((one) => isWithin(source, one));
    if (root) return { mounts: [this.#volumeMount(root, source, target, ReadOnly)], sent: [] };
    const inner = [...this.#roots.keys()].filter((one) => isWithin(one, source));
    // Like the directory in Compose, the tmpfs hides what the image has there.
    const cover = { Type: "tmpfs", Target: target, TmpfsOptions: { Mode: 0o755 } };
    const volumes = inner.map((one) =>
      this.#volumeMount(one, one, join(target, relative(source, one)), true),
    );
    return { mounts: [cover, ...volumes], sent: this.#send(source, target, inner, at) };
  }

  #volumeMount(root: string, source: string, Target: string, isReadOnly?: boolean): Mount {
    const Source = this.#volumeOf(root);
    const Subpath = relative(root, source);
    this.#used.add(root);
    if (Subpath !== "") this.#roots.get(root)?.add(Subpath);
    // An image's files do not appear in a directory that Compose mounts.
    const VolumeOptions = {
      NoCopy: true,
      Labels: { [STACK_LABEL]: this.#context.stack },
      ...(Subpath !== "" && { Subpath }),
    };
    return { Type: "volume", Source, Target, ...(isReadOnly && { ReadOnly: true }), VolumeOptions };
  }

  #send(source: string, target: string, except: readonly string[], at: Place): readonly Sent[] {
    const { project, problems } = this.#context;
    const files = project.filesIn(source, except);
    if (files.length > PROJECT_FILES_MAX) {
      problems.error(
        at,
        `${this.#shown(source)} has more than ${PROJECT_FILES_MAX} files: ${TOO_MUCH}`,
      );
      return [];
    }
    const count =
      files[0]?.Path === "" ? "" : ` (${files.length} file${files.length === 1 ? "" : "s"})`;
    this.notes.add(
      project.kindOf(source) === "missing"
        ? `${this.#shown(source)} does not exist, so ${target} is an empty directory`
        : `${this.#shown(source)} is sent along${count}, and is read-only`,
    );
    return files.map((file) =>
      this.#sendFile(join(source, file.Path), join(target, file.Path), file, at),
    );
  }

  /** A file that not everybody may read keeps its owner. */
  #sendFile(path: string, Name: string, { Mode, UID, GID }: ProjectFile, at: Place): Sent {
    const { stack, directory, problems, readFile } = this.#context;
    const isPublic = (Mode & 0o004) !== 0;
    const stem = `${stack}_${basename(path).replaceAll(/[^\w-]/g, "-")}`.slice(0, STEM_CHARS_MAX);
    const name = `${stem}-${digestOf(relative(directory, path))}`;
    const read = readFile(path, at);
    if (read && read.length >= BYTES_LIMITS.secrets)
      problems.error(
        at,
        `${this.#shown(path)} has ${BYTES_LIMITS.secrets >> 10} KiB or more: ${TOO_MUCH}`,
      );
    const content = read?.length ? { data: read } : EMPTY_FILE;
    const labels = { [STACK_LABEL]: stack };
    this.files.set(name, { key: name, name, isExternal: false, labels, ...content });
    const access = isPublic
      ? { UID: "0", GID: "0", Mode: Mode & 0o111 ? 0o555 : 0o444 }
      : { UID: String(UID), GID: String(GID), Mode: Mode & 0o555 };
    return { name, File: { Name, ...access } };
  }
}

/** A directory that was declared to be data and has become a volume needs no declaration, which only bind mounts may have. */
function withoutRelocatedData(given: ServiceSpec, spec: ServiceSpec): ServiceSpec {
  const { [DATA_LABEL]: declared, ...others } = spec.Labels ?? {};
  if (!declared) return spec;
  const has = (one: ServiceSpec, type: string, target: string): boolean =>
    mountsIn(one).some(
      ({ Type, Target = "" }) => Type === type && isDeclaredData(Target, [target]),
    );
  const kept = entriesOf(declared).filter(
    (one) => !(has(given, "bind", one) && has(spec, "volume", one)),
  );
  return {
    ...spec,
    Labels: kept.length > 0 ? { ...others, [DATA_LABEL]: kept.join(",") } : others,
  };
}

/** Replaces the relative bind mounts of containers. A process runs among its node's files, so it keeps them. */
export function relocatePaths(specs: readonly ServiceSpec[], context: PathContext): Relocated {
  const relocation = new Relocation(
    specs.filter((spec) => !isProcess(spec)),
    context,
  );
  for (const spec of specs.filter((one) => !isProcess(one))) relocation.checkReplicas(spec);
  const services = specs.map((spec) =>
    isProcess(spec)
      ? spec
      : withoutRelocatedData(
          spec,
          mapContainers(spec, (one) => relocation.container(one)),
        ),
  );
  return {
    services,
    secrets: [...relocation.files.values()],
    directories: relocation.directories,
    notes: [...relocation.notes],
  };
}
