/**
 * Replaces bind mounts of relative paths in Compose mode (the rules of `swarm up`), where they mean the project's
 * folder and not the nodes. Files and read-only directories are "sent along": deployed as secrets, because viewers can
 * read configs and such files often have passwords. Writable directories become volumes, and so do files that cannot be
 * sent along or are declared to be data. Any other writable file gets a volume from the node on which a task changes it
 * (contract/file-volume.ts).
 */
import { basename, join, relative } from "node:path/posix";
import { mapContainers, withContainer } from "../contract/api/extra-containers.ts";
import { BYTES_LIMITS } from "../contract/api/object-rules.ts";
import type { Mount, ServiceSpec } from "../contract/api/service-types.ts";
import { isProcess } from "./keys/edit.ts";
import { digestOf } from "../contract/name-digest.ts";
import { entriesOf } from "../contract/api/host-access.ts";
import { cleanPath, holdsNothing, isDeclaredData } from "../contract/bind-mount.ts";
import {
  DATA_LABEL,
  DIRECTORIES_LABEL,
  STACK_LABEL,
  WRITABLE_SECRETS_LABEL,
} from "../contract/api/labels.ts";
import {
  DIRECTORIES,
  DIRECTORIES_MAX,
  TARGETS,
  type Directory,
} from "../contract/options/files.ts";
import { volumeNameOf } from "../contract/directory-volume.ts";
import { FILE_SUBPATH } from "../contract/file-volume.ts";
import { isSpread } from "../contract/spread.ts";
import { quotedPath } from "../lib/byte-paths.ts";
import type { StackFile } from "./objects.ts";
import type { Place, Problems } from "./problems.ts";
import { mountsIn } from "../contract/views/containers.ts";

/** The most files that one directory may send along. Each becomes an object of the swarm, and a mount. */
export const PROJECT_FILES_MAX = 200;

/** A file or a directory, by its path below the one that is mounted; empty if that is the file itself. This is a stored format. */
export interface ProjectFile {
  readonly Path: string;
  readonly Mode: number;
  readonly UID: number;
  readonly GID: number;
  /**
   * Set for a file that is empty, or too large for a secret. Absent before format 4 of the stored Compose files
   * (stored-compose.ts).
   */
  readonly Size?: "empty" | "large";
}

/** What is at a path of the project. `other` is a socket, a pipe or a device. This is a stored format. */
export type PathKind = "file" | "directory" | "missing" | "other";

/** The project's folder. Paths are absolute. */
export interface Project {
  /** Undefined if it is not known. */
  readonly kindOf: (path: string) => PathKind | undefined;
  /** The files at or below `path` but not below `except`, sorted. It may stop after more than {@link PROJECT_FILES_MAX}. */
  readonly filesIn: (path: string, except: readonly string[]) => readonly ProjectFile[];
  /**
   * Like `filesIn`, for directories. Undefined for a path that was stored before format 4. Its files then become plain
   * read-only copies, without their exact owners and modes.
   */
  readonly directoriesIn?: (
    path: string,
    except: readonly string[],
  ) => readonly ProjectFile[] | undefined;
  /**
   * Like `filesIn`, for the paths that are neither files nor directories, such as pipes and dangling links.
   * @default none
   */
  readonly othersIn?: (path: string, except: readonly string[]) => readonly string[];
  /** @default no path is a symbolic link */
  readonly isLink?: (path: string) => boolean;
}

/** A directory or a file of the project that has become a volume. */
export interface DataDirectory {
  readonly path: string;
  /** The path as the files would write it. */
  readonly shown: string;
  readonly volume: string;
  /** The paths in it that are mounted by themselves. */
  readonly subpaths: readonly string[];
  /** The volume has only this file, as {@link FILE_SUBPATH}. @default false */
  readonly isFile?: boolean;
}

/** A file that is sent along, and that tasks may write to. */
export interface SentFile extends Pick<DataDirectory, "path" | "shown"> {
  readonly secret: string;
  /** The volume that it would be as a {@link DataDirectory}. */
  readonly volume: string;
}

export interface PathContext {
  readonly stack: string;
  readonly directory: string;
  readonly project: Project;
  /** The sources of bind mounts that were written as relative paths. */
  readonly relativePaths: ReadonlyMap<string, Place>;
  /**
   * The mounts of services whose profiles are off. They count too, so that whether a directory becomes a volume does
   * not depend on the active profiles.
   */
  readonly inactiveMounts: readonly Mount[];
  readonly readFile: (path: string, at: Place) => Uint8Array | undefined;
  readonly problems: Pick<Problems, "error">;
}

/** The services without their relative bind mounts, and what has taken their place. */
export interface Relocated {
  readonly services: readonly ServiceSpec[];
  readonly secrets: readonly StackFile[];
  readonly directories: readonly DataDirectory[];
  /** A sentence about each path that is sent along. */
  readonly notes: readonly string[];
  readonly writable: readonly SentFile[];
}

/** The services with plain copies, where that is possible: each file is a read-only copy, and each read-only directory a tmpfs. */
export interface PlainCopies {
  readonly services: readonly ServiceSpec[];
  readonly secrets: readonly StackFile[];
}

/** A file as a container gets it. */
interface Sent {
  readonly name: string;
  readonly File: { Name: string; UID: string; GID: string; Mode: number };
  readonly isWritable: boolean;
}

/** What takes the place of a mount. */
interface Parts {
  readonly mounts?: readonly Mount[];
  readonly sent?: readonly Sent[];
  readonly directories?: readonly Directory[];
}

/**
 * Files of databases are volumes from the start. Several services often write to one, and Redis first writes when it stops.
 * By the time that a node reported the change, the other tasks would run elsewhere, on copies of their own.
 */
const DATABASE_FILE = /\.(?:db3?|s3db|sqlite3?|duckdb|rdb|aof|kdbx)$/i;

/** Leaves room in a name for a digest and a version. */
const STEM_CHARS_MAX = 48;
const TOO_MUCH = "build it into an image, or mount an absolute path of the nodes";
/** A swarm stores no empty secret, but a template can yield one. */
const EMPTY_FILE = { data: Buffer.from('{{""}}'), templating: { Name: "golang" } };

/** The owner and mode of a directory that does not exist, as the engine would create it for Compose. */
const MISSING_DIRECTORY: ProjectFile = { Path: "", Mode: 0o755, UID: 0, GID: 0 };

const isWithin = (path: string, dir: string): boolean => !/^\.\.(\/|$)/.test(relative(dir, path));

const declaredIn = ({ Labels }: ServiceSpec): readonly string[] =>
  entriesOf(Labels?.[DATA_LABEL] ?? "");

/** Whether the service has several tasks, and no constraint keeps them on one node. */
function hasLooseReplicas({ Mode, TaskTemplate }: ServiceSpec): boolean {
  const count = Mode?.Replicated?.Replicas ?? Mode?.ReplicatedJob?.TotalCompletions ?? 1;
  const isPinned = TaskTemplate.Placement?.Constraints?.some((one) =>
    /^node\.(id|hostname) *==/.test(one),
  );
  return !isPinned && (count > 1 || Boolean(Mode?.Global || Mode?.GlobalJob));
}

/** Whether the tasks of the service may be on several nodes, each with volumes of its own. */
const hasSeveralNodes = (spec: ServiceSpec): boolean => hasLooseReplicas(spec) && isSpread(spec);

class Relocation {
  readonly files = new Map<string, StackFile>();
  readonly notes = new Set<string>();
  readonly writable = new Map<string, SentFile>();
  /** The outermost writable directories, with their subpaths. Whatever is mounted from within one shares its volume. */
  readonly #roots: ReadonlyMap<string, Set<string>>;
  /**
   * The files that are in a volume, each with the path of that volume's root. A file outside the writable directories
   * is its own root.
   */
  readonly #dataFiles = new Map<string, string>();
  readonly #used = new Set<string>();
  readonly #context: PathContext;
  readonly #inVolumes: ReadonlySet<string>;

  /** @param inVolumes the paths of the files that are volumes, although they could be sent along */
  constructor(
    services: readonly ServiceSpec[],
    context: PathContext,
    inVolumes: ReadonlySet<string> = new Set(),
  ) {
    this.#context = context;
    this.#inVolumes = inVolumes;
    const writable = [...services.flatMap(mountsIn), ...context.inactiveMounts]
      .filter((mount) => !mount.ReadOnly && this.#isDirectory(mount))
      .map(({ Source = "" }) => Source);
    const isOuter = (path: string): boolean =>
      writable.every((other) => other === path || !isWithin(path, other));
    this.#roots = new Map(writable.filter(isOuter).map((path) => [path, new Set()]));
    for (const spec of services)
      for (const mount of mountsIn(spec)) this.#judgeFile(mount, declaredIn(spec));
    for (const mount of context.inactiveMounts) this.#judgeFile(mount, []);
  }

  get directories(): readonly DataDirectory[] {
    const files = [...this.#dataFiles].filter(([path, root]) => path === root);
    return [...this.#roots.keys(), ...files.map(([path]) => path)]
      .filter((path) => this.#used.has(path))
      .map((path) => ({
        path,
        shown: this.#shown(path),
        volume: this.#volumeOf(path),
        subpaths: [...(this.#roots.get(path) ?? [])],
        ...(this.#dataFiles.has(path) && { isFile: true }),
      }));
  }

  service(spec: ServiceSpec): ServiceSpec {
    this.#checkReplicas(spec);
    return withoutRelocatedData(
      spec,
      mapContainers(spec, (one) => this.#container(one, spec)),
    );
  }

  #container(spec: ServiceSpec, service: ServiceSpec): ServiceSpec {
    const { Mounts: given = [], Secrets = [] } = spec.TaskTemplate.ContainerSpec ?? {};
    if (!given.some((mount) => this.#placeOf(mount))) return spec;
    const parts = given.map((mount) => this.#mount(mount, service));
    // A mount inside a directory hides the directory's own files there.
    const isHidden = (path: string, at: number): boolean =>
      given.some(
        ({ Target = "" }, other) =>
          other !== at && isWithin(path, Target) && isWithin(Target, given[at]?.Target ?? ""),
      );
    const sent = parts.flatMap(({ sent: own = [] }, at) =>
      own.filter(({ File }) => !isHidden(File.Name, at)),
    );
    const mounts = parts.flatMap(({ mounts: own = [] }, at) =>
      own.filter(({ Target = "" }) => !isHidden(Target, at)),
    );
    const directories = parts.flatMap(({ directories: own = [] }, at) =>
      own.filter(({ name }) => !isHidden(name, at)),
    );
    const files = sent.map(({ File, name }) => ({ File, SecretID: "", SecretName: name }));
    const writable = sent.filter(({ isWritable }) => isWritable).map(({ File }) => File.Name);
    const labels = {
      ...(writable.length > 0 && { [WRITABLE_SECRETS_LABEL]: TARGETS.format(writable) }),
      ...(directories.length > 0 && { [DIRECTORIES_LABEL]: DIRECTORIES.format(directories) }),
    };
    const labelled =
      Object.keys(labels).length > 0 ? { ...spec, Labels: { ...spec.Labels, ...labels } } : spec;
    return withContainer(labelled, { Mounts: mounts, Secrets: [...Secrets, ...files] });
  }

  /** In Compose, replicas share a directory. Here each node would get a volume of its own. */
  #checkReplicas(spec: ServiceSpec): void {
    if (!hasSeveralNodes(spec)) return;
    for (const mount of mountsIn(spec)) {
      const { Source: source = "", Target: target = "" } = mount;
      const at = this.#placeOf(mount);
      const hasData = this.#isDirectory(mount)
        ? [...this.#roots.keys()].some((root) => isWithin(source, root) || isWithin(root, source))
        : isDeclaredData(target, declaredIn(spec));
      if (at && hasData)
        this.#context.problems.error(
          at,
          `the replicas of ${spec.Name} cannot share ${this.#shown(source)} across nodes: ` +
            "mount it read-only everywhere, or do not set the service to spread",
        );
    }
  }

  /** Notes a writable file that is in a volume from the start. Any other one is sent along. */
  #judgeFile(mount: Mount, declared: readonly string[]): void {
    const { Source: source = "", Target: target = "", ReadOnly } = mount;
    const { project } = this.#context;
    if (ReadOnly || !this.#placeOf(mount) || project.kindOf(source) !== "file") return;
    if (!project.directoriesIn?.(source, [])) return;
    const root = [...this.#roots.keys()].find((one) => isWithin(source, one));
    // A link is copied into the volume as it is, and may lead out of it.
    const names = relative(root ?? source, source).split("/");
    const isLinked = (): boolean =>
      names.some((_, up) => project.isLink?.(join(source, "../".repeat(up), ".")));
    const isData =
      isDeclaredData(target, declared) ||
      DATABASE_FILE.test(source) ||
      this.#inVolumes.has(source) ||
      project.filesIn(source, [])[0]?.Size === "large";
    if (root && !isLinked()) this.#dataFiles.set(source, root);
    else if (isData) this.#dataFiles.set(source, source);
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

  #volumeOf(root: string, isFile: boolean = this.#dataFiles.has(root)): string {
    const name = volumeNameOf(this.#context.stack, relative(this.#context.directory, root));
    // A file's volume has a suffix, because a volume for a directory may have been created for the same path while the
    // file was missing.
    return isFile ? `${name}.file` : name;
  }

  #mount(mount: Mount, service: ServiceSpec): Parts {
    const { Source: source = "", Target: target = "", ReadOnly } = mount;
    const { project, problems } = this.#context;
    const at = this.#placeOf(mount);
    const kind = at && project.kindOf(source);
    if (at && !kind)
      problems.error(
        at,
        `${this.#shown(source)} is new: deploy it from the project's folder with swarm up`,
      );
    if (!at || !kind || kind === "other") return { mounts: [mount] };
    if (kind === "file") return this.#file(mount, service, at);
    const root = [...this.#roots.keys()].find((one) => isWithin(source, one));
    if (root) return { mounts: [this.#volumeMount(root, source, target, ReadOnly)] };
    return this.#readOnlyDirectory(source, target, service, at);
  }

  #file(mount: Mount, service: ServiceSpec, at: Place): Parts {
    const { Source: source = "", Target: target = "", ReadOnly } = mount;
    const { project, problems, readFile } = this.#context;
    const root = this.#dataFiles.get(source);
    if (root && !hasSeveralNodes(service))
      return { mounts: [this.#volumeMount(root, source, target, ReadOnly)] };
    const isExact = project.directoriesIn?.(source, []) !== undefined;
    const isWritable = isExact && !ReadOnly && !root;
    const shown = this.#shown(source);
    const files = project.filesIn(source, []);
    const sent = files.map((file) => ({
      ...this.#sendFile(source, join(target), file, isExact, at),
      isWritable,
    }));
    const isEmpty = files[0]?.Size !== "large" && readFile(source, at)?.length === 0;
    if (!ReadOnly && !isWritable && (isEmpty || isDeclaredData(target, declaredIn(service))))
      problems.error(
        at,
        root
          ? `the replicas of ${service.Name} cannot share ${shown} across nodes: ` +
              "mount it read-only everywhere, or do not set the service to spread"
          : `a task could not write to ${shown}: deploy it from the project's folder with swarm up`,
      );
    const around = [...this.#roots.keys()].find((one) => isWithin(source, one));
    const volume = this.#volumeOf(source, true);
    for (const { name: secret } of isWritable ? sent : [])
      this.writable.set(source, { path: source, shown, secret, volume });
    if (isWritable)
      this.notes.add(`${shown} is sent along. If a task changes it, it becomes that task's data`);
    else if (root)
      this.notes.add(
        `${shown} is a read-only copy in ${service.Name}, whose replicas cannot share a volume across nodes`,
      );
    else if (around)
      this.notes.add(
        `${shown} is sent along, and is read-only. What is written to ${this.#shown(around)} does not reach that copy`,
      );
    else this.notes.add(`${shown} is sent along, and is read-only`);
    return { sent };
  }

  #readOnlyDirectory(source: string, target: string, service: ServiceSpec, at: Place): Parts {
    const { project, problems } = this.#context;
    const shown = this.#shown(source);
    const inner = [...this.#roots.keys()].filter((one) => isWithin(one, source));
    const data = [...this.#dataFiles.keys()].filter(
      (path) =>
        isWithin(path, source) &&
        !hasSeveralNodes(service) &&
        !inner.some((one) => isWithin(path, one)),
    );
    // Like the directory in Compose, the tmpfs hides what the image has there.
    const cover = { Type: "tmpfs", Target: target, TmpfsOptions: { Mode: 0o755 } };
    const volumes = [...inner, ...data].map((one) =>
      this.#volumeMount(one, one, join(target, relative(source, one)), true),
    );
    const mounts = [cover, ...volumes];
    const files = project.filesIn(source, inner);
    if (files.length > PROJECT_FILES_MAX) {
      problems.error(at, `${shown} has more than ${PROJECT_FILES_MAX} files: ${TOO_MUCH}`);
      return { mounts };
    }
    const found = project.directoriesIn?.(source, inner);
    if (found && found.length > DIRECTORIES_MAX)
      this.notes.add(
        `${shown} has more than ${DIRECTORIES_MAX} directories, so those without files are left out, and the others get the usual owner and mode`,
      );
    const listed = found && found.length > DIRECTORIES_MAX ? found.slice(0, 1) : found;
    const directories = (listed?.length === 0 ? [MISSING_DIRECTORY] : (listed ?? [])).map(
      ({ Path, UID, GID, Mode }): Directory => {
        const name = cleanPath(join(target, Path));
        return { name, uid: String(UID), gid: String(GID), mode: Mode };
      },
    );
    this.notes.add(
      project.kindOf(source) === "missing"
        ? `${shown} does not exist, so ${target} is an empty directory`
        : `${shown} is sent along (${files.length} file${files.length === 1 ? "" : "s"}), and is read-only`,
    );
    const others = project.othersIn?.(source, inner) ?? [];
    if (others[0] !== undefined)
      this.notes.add(
        `${shown} is sent without ${quotedPath(others[0])}${others.length > 1 ? ` and ${others.length - 1} more` : ""}, ` +
          `because sockets, pipes, devices and links that lead nowhere on this machine cannot be sent: ${TOO_MUCH}`,
      );
    const sent = files
      .filter(({ Path }) => !data.includes(join(source, Path)))
      .map((file) =>
        this.#sendFile(join(source, file.Path), join(target, file.Path), file, Boolean(found), at),
      );
    return { mounts, sent, directories };
  }

  #volumeMount(root: string, source: string, Target: string, isReadOnly?: boolean): Mount {
    const Source = this.#volumeOf(root);
    const Subpath = this.#dataFiles.has(root) ? FILE_SUBPATH : relative(root, source);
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

  #sendFile(path: string, Name: string, file: ProjectFile, isExact: boolean, at: Place): Sent {
    const { stack, directory, problems, readFile } = this.#context;
    const stem = `${stack}_${basename(path).replaceAll(/[^\w-]/g, "-")}`.slice(0, STEM_CHARS_MAX);
    const name = `${stem}-${digestOf(relative(directory, path))}`;
    const read = file.Size === "large" ? undefined : readFile(path, at);
    if (file.Size === "large" || (read && read.length >= BYTES_LIMITS.secrets))
      problems.error(
        at,
        `${this.#shown(path)} has ${BYTES_LIMITS.secrets >> 10} KiB or more: ${TOO_MUCH}`,
      );
    const content = read?.length ? { data: read } : EMPTY_FILE;
    const labels = { [STACK_LABEL]: stack };
    this.files.set(name, { key: name, name, isExternal: false, labels, ...content });
    const { UID, GID, Mode } = isExact ? file : plainAccess(file);
    return { name, File: { Name, UID: String(UID), GID: String(GID), Mode }, isWritable: false };
  }
}

/** A plain copy keeps its owner only if not everybody may read it. */
function plainAccess(file: ProjectFile): ProjectFile {
  if ((file.Mode & 0o004) === 0) return { ...file, Mode: file.Mode & 0o555 };
  return { ...file, UID: 0, GID: 0, Mode: file.Mode & 0o111 ? 0o555 : 0o444 };
}

/**
 * Removes from the label `skep.data` the paths whose bind mounts have become volumes, since a volume counts as data anyway. That is
 * not so for one at a path for logs or temporary files, which keeps its declaration.
 */
function withoutRelocatedData(given: ServiceSpec, spec: ServiceSpec): ServiceSpec {
  const { [DATA_LABEL]: declared, ...others } = spec.Labels ?? {};
  if (!declared) return spec;
  const has = (one: ServiceSpec, type: string, target: string): boolean =>
    mountsIn(one).some(
      ({ Type, Target = "" }) => Type === type && isDeclaredData(Target, [target]),
    );
  const kept = entriesOf(declared).filter(
    (one) => holdsNothing(one) || !(has(given, "bind", one) && has(spec, "volume", one)),
  );
  return {
    ...spec,
    Labels: kept.length > 0 ? { ...others, [DATA_LABEL]: kept.join(",") } : others,
  };
}

export function plainCopies(specs: readonly ServiceSpec[], context: PathContext): PlainCopies {
  const containers = specs.filter((spec) => !isProcess(spec));
  let errors = 0;
  const { kindOf, filesIn } = context.project;
  const problems = {
    error: (): void => {
      errors++;
    },
  };
  const relocation = new Relocation(containers, {
    ...context,
    project: { kindOf, filesIn },
    problems,
  });
  const services = containers.flatMap((spec) => {
    const before = errors;
    const plain = relocation.service(spec);
    return errors === before ? plain : [];
  });
  return { services, secrets: [...relocation.files.values()] };
}

/**
 * Replaces the relative bind mounts of containers. A process runs among its node's files, so it keeps them.
 * @param inVolumes the paths of the files that are volumes, although they could be sent along
 */
export function relocatePaths(
  specs: readonly ServiceSpec[],
  context: PathContext,
  inVolumes?: ReadonlySet<string>,
): Relocated {
  const containers = specs.filter((spec) => !isProcess(spec));
  const relocation = new Relocation(containers, context, inVolumes);
  const services = specs.map((spec) => (isProcess(spec) ? spec : relocation.service(spec)));
  return {
    services,
    secrets: [...relocation.files.values()],
    directories: relocation.directories,
    notes: [...relocation.notes],
    writable: [...relocation.writable.values()],
  };
}
