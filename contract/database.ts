/**
 * Where the images of well-known databases keep their data. Two servers on one directory destroy it, because neither sees the
 * other's lock, and one that is led to another directory starts empty without any error.
 */
import { tryOr } from "../lib/errno.ts";
import { containersIn } from "./api/extra-containers.ts";
import type { Mount, ServiceSpec } from "./api/service-types.ts";
import { cleanPath } from "./bind-mount.ts";
import { deviceOf } from "./local-volume.ts";
import { AUTOSCALE } from "./options/autoscale.ts";

interface Kind {
  /** The last part of the image's repository. */
  readonly image: RegExp;
  readonly server: RegExp;
  /** The option or variable that names the data directory. */
  readonly setting: RegExp;
  /** The data directories of its images. */
  readonly defaults: readonly string[];
  /** The data directory of newer images, if a mount's target shows that the user means it. `major` is empty if the tag has none. */
  readonly versioned?: (target: string, major: string) => string | undefined;
  /** An option with which several servers can use one directory. */
  readonly file?: RegExp;
}

/** Stands for the major version in a path if the image's tag, such as `latest`, has none. */
const ANY_VERSION = "*";
const VERSION_IN_PATH = /(?<=^|\/)\d+(?=\/docker$)/;

/** From version 18 on, PostgreSQL's images have their data in `/var/lib/postgresql/MAJOR/docker`. */
function versionedDirectory(target: string, major: string): string | undefined {
  const match = /^\/var\/lib(?:\/postgresql(?:\/(\d+)(?:\/docker)?)?)?$/.exec(target);
  if (!match) return undefined;
  const version = major || match[1] || ANY_VERSION;
  return Number(version) < 18 ? undefined : `/var/lib/postgresql/${version}/docker`;
}

const withAnyVersion = (path: string): string => path.replace(VERSION_IN_PATH, ANY_VERSION);

/** Whether two paths of {@link DataDirectory} are equal, as far as the images' tags tell. */
export function areSameDirectory(a: string, b: string): boolean {
  return a === b || withAnyVersion(a) === b || a === withAnyVersion(b);
}

const KINDS: Readonly<Record<string, Kind>> = {
  PostgreSQL: {
    image: /^(postgres(ql)?|postgis|timescaledb(-ha)?|pgvecto(r|-rs)|pgautoupgrade)$/,
    server: /^postgres$/,
    setting: / (?:-D |PGDATA=)(\/\S+)/,
    defaults: ["/var/lib/postgresql/data", "/bitnami/postgresql/data"],
    versioned: versionedDirectory,
  },
  MySQL: {
    image: /^(mysql(-server)?|mariadb|percona(-server)?)$/,
    server: /^(mysqld|mariadbd)(.safe)?$/,
    setting: / --datadir[= ](\/\S+)/,
    defaults: ["/var/lib/mysql", "/bitnami/mysql/data", "/bitnami/mariadb/data"],
  },
  MongoDB: {
    image: /^mongo(db(-community-server)?)?$/,
    server: /^mongod$/,
    setting: / --dbpath[= ](\/\S+)/,
    defaults: ["/data/db", "/bitnami/mongodb/data/db"],
  },
  Redis: {
    image: /^(redis(-stack(-server)?)?|valkey)$/,
    // The images' entrypoint passes a configuration file to the server.
    server: /^((redis(-stack)?|valkey)-server|.+\.conf)$/,
    setting: / --dir (\/\S+)/,
    defaults: ["/data", "/bitnami/redis/data", "/bitnami/valkey/data"],
    file: / --dbfilename (\S+)/,
  },
};

const LAUNCHER = /^((ba)?sh|exec|docker-entrypoint\.sh|-e?c|)$/;

const OWN_DIRECTORY = /\{\{\.Task\.(Slot|ID|Name)\}\}/;

export interface Database {
  readonly name: string;
  readonly container: string;
  /** The mount with its data; undefined if it has none. */
  readonly data: DataDirectory | undefined;
  /** Whether a variable gives each replica its own data directory, as `PGDATA=/data/{{.Task.Slot}}` does. */
  readonly hasOwnDirectory: boolean;
}

export interface DataDirectory {
  readonly source: string;
  /** The {@link deviceOf} a volume, which is a second name for `source`; usually empty. */
  readonly device: string;
  readonly target: string;
  /** The path of the data directory below the target; empty for the target itself. */
  readonly inner: string;
  /** The same below the source, of which the mount may show only a part. */
  readonly path: string;
  /** Equal for two servers on one node if they may use the same files. It leaves out the version, which a tag may not tell. */
  readonly key: string;
}

const lastPart = (path: string): string => path.slice(path.lastIndexOf("/") + 1);

/** The images start their server without a command, or with options alone. Any other command is a client, such as `pg_dump`. */
function startsServer({ server }: Kind, words: readonly string[]): boolean {
  if (words[0]?.startsWith("-") ?? true) return true;
  const commands = words.join(" ").split(/[;&|\n]/);
  const programs = commands.map((one) =>
    one
      .split(/\s+/)
      .map(lastPart)
      .find((word) => !LAUNCHER.test(word)),
  );
  return programs.some((program) => server.test(program ?? ""));
}

const placeOf = (source: string, path: string): string =>
  withAnyVersion(cleanPath(`${source}/${path}`).replace(/\/$/, ""));

/** The key that a data directory has on another source. */
export function keyOn(source: string, { path, key }: DataDirectory): string {
  return placeOf(source, path) + key.slice(key.lastIndexOf(" "));
}

function dataOf(
  kind: Kind,
  { settings, major }: Readonly<Record<"settings" | "major", string>>,
  mounts: readonly Mount[],
): DataDirectory | undefined {
  const chosen = kind.setting.exec(settings)?.[1];
  const innermostFirst = mounts
    .map((mount) => ({ ...mount, target: cleanPath(mount.Target ?? "") }))
    .toSorted((a, b) => b.target.length - a.target.length);
  const others = innermostFirst.flatMap(({ target }) => kind.versioned?.(target, major) ?? []);
  for (const directory of chosen ? [cleanPath(chosen)] : [...others, ...kind.defaults]) {
    const mount = innermostFirst.find(({ target }) => `${directory}/`.startsWith(`${target}/`));
    if (!mount?.Source || mount.ReadOnly) continue;
    const { target, VolumeOptions } = mount;
    const [source, inner] = [cleanPath(mount.Source), directory.slice(target.length + 1)];
    const path = [VolumeOptions?.Subpath, inner].filter(Boolean).join("/");
    const key = `${placeOf(source, path)} ${kind.file?.exec(settings)?.[1] ?? ""}`;
    const { Name: driver = "", Options: options } = VolumeOptions?.DriverConfig ?? {};
    return { source, device: deviceOf(driver, options ?? {}), target, inner, path, key };
  }
  return undefined;
}

const known = new WeakMap<ServiceSpec, readonly Database[]>();

/** The known database servers among the containers of a service. */
export function databasesIn(spec: ServiceSpec): readonly Database[] {
  const databases = known.get(spec) ?? findDatabases(spec);
  known.set(spec, databases);
  return databases;
}

function findDatabases(spec: ServiceSpec): readonly Database[] {
  return [...containersIn(spec)].flatMap(([container, { TaskTemplate }]) => {
    const {
      Image = "",
      Command = [],
      Args = [],
      Env = [],
      Mounts = [],
    } = TaskTemplate.ContainerSpec ?? {};
    const [image = "", tag = ""] = lastPart(Image.replace(/@.*/, "")).split(":");
    const [name, kind] = Object.entries(KINDS).find(([, one]) => one.image.test(image)) ?? [];
    if (!name || !kind || !startsServer(kind, [...Command, ...Args])) return [];
    const settings = ["", ...Command, ...Args, ...Env].join(" ");
    // The tag of an extension's image begins with its own version, as in `2.23.0-pg18`.
    const [, major = ""] = /\bpg(\d+)/.exec(tag) ?? /^(\d+)/.exec(tag) ?? [];
    // Templates are expanded in variables, but not in a command.
    const directory = kind.setting.exec(settings)?.[1] ?? "";
    const hasOwnDirectory =
      OWN_DIRECTORY.test(directory) && Env.some((one) => one.endsWith(`=${directory}`));
    return { name, container, data: dataOf(kind, { settings, major }, Mounts), hasOwnDirectory };
  });
}

/** The templates with which two replicas of a service get different sources. */
const PER_REPLICA = /\{\{.*\.Task\./;

type Files = readonly Pick<DataDirectory, "key" | "source">[];

function filesOf(databases: readonly Database[], own: RegExp): Files {
  return databases.flatMap(({ name, data }) =>
    data && !own.test(data.source) ? { key: `${name} ${data.key}`, source: data.source } : [],
  );
}

/** What another server must not use. It leaves out the sources with a template. */
export function databaseFilesOf(spec: ServiceSpec): Files {
  return filesOf(databasesIn(spec), /\{\{/);
}

/** The files that all replicas of the service on one node would serve. */
export function commonFilesOf(spec: ServiceSpec): Files {
  const common = databasesIn(spec).filter(({ hasOwnDirectory }) => !hasOwnDirectory);
  return filesOf(common, PER_REPLICA);
}

/** The service's replicas, or as many as its autoscaler may give it. */
export function mostReplicas({ Mode, Labels }: ServiceSpec): number {
  // Validation refuses a wrong label later, with its place in the file.
  const autoscale = tryOr(() => AUTOSCALE.parse(Labels?.["skep.autoscale"] ?? ""), null);
  return Math.max(
    Mode?.Replicated?.Replicas ?? 1,
    autoscale?.dryRun === false ? autoscale.replicasMax : 0,
  );
}

/** Whether the service is meant to have tasks all the time. */
export function keepsRunning({ Mode }: ServiceSpec): boolean {
  return !Mode?.ReplicatedJob && !Mode?.GlobalJob && Mode?.Replicated?.Replicas !== 0;
}

/** Whether no node can meet the constraints of both services, so that each has a volume of its own under one name. */
export function areKeptApart(a: ServiceSpec, b: ServiceSpec): boolean {
  const rulesOf = ({ TaskTemplate }: ServiceSpec): readonly (readonly string[])[] =>
    (TaskTemplate.Placement?.Constraints ?? []).map((text) =>
      text
        .toLowerCase()
        .split(/(==|!=)/)
        .map((part) => part.trim()),
    );
  return rulesOf(a).some(([key, operator, value]) =>
    rulesOf(b).some(([otherKey, otherOperator, otherValue]) => {
      if (key !== otherKey) return false;
      return operator === otherOperator
        ? operator === "==" && value !== otherValue
        : value === otherValue;
    }),
  );
}
