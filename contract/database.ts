/** The images of well-known databases. Two of their servers on one directory destroy it, because neither sees the other's lock. */
import type { Mount, ServiceSpec } from "./api/service-types.ts";
import { cleanPath } from "./bind-mount.ts";

interface Database {
  /** The last part of the image's repository. */
  readonly image: RegExp;
  readonly server: RegExp;
  /** The targets of mounts with its data. */
  readonly directory: RegExp;
}

const DATABASES: Readonly<Record<string, Database>> = {
  PostgreSQL: {
    image: /^(postgres(ql)?|postgis|timescaledb(-ha)?|pgvector(-rs)?|pgautoupgrade)$/,
    server: /^postgres$/,
    directory: /^\/(var\/lib|bitnami)\/postgresql(\/|$)/,
  },
  MySQL: {
    image: /^(mysql(-server)?|mariadb|percona(-server)?)$/,
    server: /^(mysqld|mariadbd)(.safe)?$/,
    directory: /^\/(var\/lib\/mysql|bitnami\/(mysql|mariadb))(\/|$)/,
  },
  MongoDB: {
    image: /^mongo(db(-community-server)?)?$/,
    server: /^mongod$/,
    directory: /^\/(data(\/db)?|bitnami\/mongodb)$/,
  },
  Redis: {
    image: /^(redis(-stack(-server)?)?|valkey)$/,
    server: /^(redis|valkey)-server$/,
    directory: /^\/(data|bitnami\/(redis|valkey)\/data)$/,
  },
};

const LAUNCHER = /^((ba)?sh|exec|docker-entrypoint\.sh|-e?c)$/;

const lastPart = (path: string): string => path.slice(path.lastIndexOf("/") + 1);

/** The images start their server without a command, or with options alone. Any other command is a client, such as `pg_dump`. */
function startsServer({ server }: Database, words: readonly string[]): boolean {
  if (words[0]?.startsWith("-") ?? true) return true;
  const all = words.flatMap((word) => word.trim().split(/\s+/)).map(lastPart);
  return server.test(all.find((word) => !LAUNCHER.test(word)) ?? "");
}

/** The database that a service runs, and the mounts with its data; undefined if it is not known to run one. */
export function databaseIn({
  TaskTemplate,
}: ServiceSpec): { readonly name: string; readonly mounts: readonly Mount[] } | undefined {
  const {
    Image = "",
    Command = [],
    Args = [],
    Env = [],
    Mounts = [],
  } = TaskTemplate.ContainerSpec ?? {};
  const image = lastPart(Image.replace(/@.*/, "")).replace(/:.*/, "");
  const [name, database] = Object.entries(DATABASES).find(([, one]) => one.image.test(image)) ?? [];
  if (!name || !database || !startsServer(database, [...Command, ...Args])) return undefined;
  const chosen = Env.flatMap((one) => /^PGDATA=(.+)/.exec(one)?.[1] ?? []).map(cleanPath);
  const hasData = (target: string): boolean =>
    database.directory.test(target) || chosen.some((path) => `${path}/`.startsWith(`${target}/`));
  const mounts = Mounts.filter(
    ({ Source, Target = "", ReadOnly }) => Source && !ReadOnly && hasData(cleanPath(Target)),
  );
  return { name, mounts };
}

/** Equal for two services if they would run their servers on the same files. Constraints may give each a node of its own. */
export function databaseFilesOf(spec: ServiceSpec): readonly { key: string; source: string }[] {
  const { name, mounts = [] } = databaseIn(spec) ?? {};
  const { ContainerSpec, Placement } = spec.TaskTemplate;
  const directory = ContainerSpec?.Env?.find((one) => one.startsWith("PGDATA=")) ?? "";
  return mounts.flatMap(({ Source = "", VolumeOptions }) => {
    if (Source.includes("{{")) return [];
    const source = cleanPath(Source);
    const where = [
      VolumeOptions?.Subpath ?? "",
      directory,
      Placement?.Constraints?.toSorted() ?? [],
    ];
    return { key: JSON.stringify([name, source, ...where]), source };
  });
}
