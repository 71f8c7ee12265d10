/** A database and a web service, with each kind of mount. Nothing in them says how to treat their data. */
import type { Mount } from "../../../contract/api/service-types.ts";
import { PROJECT, STACK } from "../shapes.ts";
import { SHARE } from "../sim/mounts.ts";

/** The project's only file. */
export const FILE = `${PROJECT}/users.yml`;

const DATA = "/data";
const NFS = { type: "nfs", o: "addr=nas.example.com", device: ":/db" };

export interface MountKind {
  /** Where the database writes its rows. */
  readonly target: string;
  /** Undefined if only the image declares the volume. */
  readonly mount?: Mount;
  /** Whether each of two replicas has its own data. Otherwise there is one. */
  readonly isPerReplica?: true;
  /** Whether the data is in a local volume, which backups cover. */
  readonly isVolume?: true;
}

function bind(Source: string, Target: string): MountKind {
  return { target: Target, mount: { Type: "bind", Source, Target } };
}

function volume(fields: Partial<Mount>): MountKind {
  return { target: DATA, mount: { Type: "volume", Target: DATA, ...fields } };
}

export const MOUNTS = {
  "named volume": { ...volume({ Source: `${STACK}_data` }), isVolume: true },
  "volume for each slot": {
    ...volume({ Source: "data-{{.Task.Slot}}" }),
    isPerReplica: true,
    isVolume: true,
  },
  "volume of the image": { target: DATA, isPerReplica: true, isVolume: true },
  "anonymous volume": { ...volume({}), isPerReplica: true, isVolume: true },
  directory: bind("/srv/db", DATA),
  "directory named logs": bind("/srv/kafka/logs", "/kafka/logs"),
  "directory below /tmp": bind("/srv/kafka", "/tmp/kafka-logs"),
  "directory of the project": bind(`${PROJECT}/data`, DATA),
  "file of the project": bind(FILE, "/etc/db/users.yml"),
  "NFS volume": volume({
    Source: `${STACK}_nfs`,
    VolumeOptions: { DriverConfig: { Options: NFS } },
  }),
  "NFS directory": bind(`${SHARE}/db`, DATA),
} as const satisfies Record<string, MountKind>;

export type MountName = keyof typeof MOUNTS;

export interface Database {
  /** Whether it keeps its rows in memory, and writes them only when it is told to stop. */
  readonly savesAtStop?: true;
  readonly labels?: Readonly<Record<string, string>>;
  /** @default all */
  readonly fits?: (mount: MountKind) => boolean;
}

export const DATABASES = {
  database: {},
  "database that saves when it stops": { savesAtStop: true },
  "database with its own schedule": {
    labels: { "skep.backup.schedule": "*/2 * * * *" },
    fits: ({ isVolume = false, mount }) => isVolume && Boolean(mount?.Source),
  },
} as const satisfies Record<string, Database>;

export type DatabaseName = keyof typeof DATABASES;

/** Each with the workers that may not run the database. */
export const CONSTRAINTS: Readonly<Record<string, readonly string[]>> = {
  "": [],
  "node.role==worker": [],
  "node.hostname!=w1": ["w1"],
  "node.role==manager": ["w1", "w2", "w3"],
};

/** A service, before it is written as flags, a file or JSON. */
export interface Described {
  readonly key: string;
  readonly image: string;
  readonly replicas: number;
  readonly mounts: readonly Mount[];
  readonly labels: Readonly<Record<string, string>>;
  readonly constraints: readonly string[];
}

/** Its image declares a volume that stays empty, and none of its mounts holds data. */
export const WEB: Described = {
  key: "web",
  image: "caddy:2",
  replicas: 2,
  mounts: [
    { Type: "bind", Source: "/var/log/web", Target: "/var/log/web" },
    { Type: "bind", Source: "/run/metrics.sock", Target: "/run/metrics.sock" },
    { Type: "bind", Source: "/srv/scratch", Target: "/tmp" },
  ],
  labels: {},
  constraints: [],
};
