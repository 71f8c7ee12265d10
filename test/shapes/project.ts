/** A project in Compose mode, as its user has it on disk. The edits in edits.ts change it. */
import { dirname } from "node:path/posix";
import { loadStack, type Stack } from "../../compose/load.ts";
import { STACK, type Shape } from "./shapes.ts";

/** What a service does, whatever its name. */
export type RoleName = "db" | "web" | "worker" | "migrate";

/** The targets of the mounts. Each stands for one set of data, in whichever volume that is. */
export const ROWS = "/rows";
export const INDEX = "/index";
export const UPLOADS = "/uploads";

/** The site of `web`. Like the backups of `db`, it is set beside the file. */
export const SITE = "shop.test";

export const PROJECT_SHAPE: Shape = {
  compose: "",
  services: {
    worker: { replicas: [1, 0], awaitsMigration: true },
    web: { replicas: [1], awaitsMigration: true },
    db: { replicas: [1] },
  },
  refuses: [],
};

/** What the Compose file says. */
export interface Content {
  readonly names: Readonly<Record<RoleName, string>>;
  /** A service that is commented out. */
  readonly absent?: RoleName | undefined;
  /** The database's directory, and the key of the volume that all others share. */
  readonly directory: string;
  readonly uploads: string;
  /** The one service that has the volume `index`. */
  readonly indexer: "web" | "worker";
  readonly release: string;
}

/** Where the Compose file is. */
export interface Place {
  readonly folder: string;
  /** It stays the same when the folder is renamed. */
  readonly inode: number;
  /** Whether the file is in the subfolder `deploy`. */
  readonly isMoved: boolean;
  /** Whether the file names the stack, which otherwise has the name of its folder. */
  readonly hasName: boolean;
}

export const FIRST_CONTENT: Content = {
  names: { db: "db", web: "web", worker: "worker", migrate: "migrate" },
  directory: "data",
  uploads: "uploads",
  indexer: "worker",
  release: "0-good",
};

export const FIRST_PLACE: Place = {
  folder: `/clones/1/${STACK}`,
  inode: 1,
  isMoved: false,
  hasName: false,
};

export function rolesIn({ names, absent }: Content): readonly RoleName[] {
  return (Object.keys(names) as RoleName[]).filter((role) => role !== absent);
}

function composeOf(content: Content, { isMoved, hasName }: Place, workers: number): object {
  const { names, absent, directory, uploads, indexer, release } = content;
  const after = (role: RoleName, condition: string): object =>
    role === absent ? {} : { [names[role]]: { condition: `service_${condition}` } };
  const program = (role: RoleName): object => ({
    image: `shop:${release}`,
    command: role,
    volumes: [`${uploads}:${UPLOADS}`, ...(role === indexer ? [`index:${INDEX}`] : [])],
    depends_on: {
      ...after("db", "healthy"),
      ...(role !== "migrate" && after("migrate", "completed_successfully")),
    },
  });
  const services: Record<RoleName, object> = {
    db: {
      image: "postgres:17",
      volumes: [`${isMoved ? ".." : "."}/${directory}:${ROWS}`],
      healthcheck: { test: "pg_isready", interval: "1s", timeout: "1s" },
    },
    web: program("web"),
    worker: { ...program("worker"), deploy: { replicas: workers } },
    migrate: program("migrate"),
  };
  const entries = rolesIn(content).map((role) => [
    names[role],
    { ...services[role], environment: { ROLE: role } },
  ]);
  return {
    ...(hasName && { name: STACK }),
    services: Object.fromEntries(entries),
    volumes: { [uploads]: {}, index: {} },
  };
}

/** The stack as `swarm up` reads it. */
export function loadProject(content: Content, place: Place, workers: number): Stack {
  const path = `${place.folder}${place.isMoved ? "/deploy" : ""}/compose.yaml`;
  const directory = dirname(path);
  const bytes = Buffer.from(JSON.stringify(composeOf(content, place, workers)));
  return loadStack([{ path, bytes }], {
    stack: "",
    unnamed: directory.split("/").at(-1)!,
    directory,
    variables: {},
    profiles: [],
    readFile: () => undefined,
    project: { kindOf: () => "directory", filesIn: () => [] },
  });
}

/** Stands in for the file system. */
export function identitiesAt({ folder, inode }: Place): (path: string) => string {
  return (path) => ({ [folder]: `${inode}`, [`${folder}/deploy`]: `${inode}/deploy` })[path] ?? "";
}
