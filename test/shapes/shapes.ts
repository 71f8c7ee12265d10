/** The reference applications, as people write them. To add one, add an entry to {@link SHAPES}. */
import type { OperationName } from "./operations.ts";
import { SHARE } from "./sim/mounts.ts";

/** What the oracle knows about a service. It is written by hand, so that it does not depend on how Skep reads the file. */
export interface Role {
  /** The first number is deployed, and `scale` switches between the two. */
  readonly replicas: readonly [number, number?];
  /** Its `skep.min-available`. */
  readonly minimum?: number;
  /** Whether it sets a monitor period. */
  readonly isWatched?: true;
  /** Whether its releases wait for a migration. Other programs migrate when they start. */
  readonly awaitsMigration?: true;
  /** How many volumes of each replica its backup schedule saves. With several, the schedule must stop the replica. */
  readonly saves?: number;
}

export interface Shape {
  /** `TAG` is the release, and `REPLICAS` the size of the first service. */
  readonly compose: string;
  /** All services except jobs. Operations that need one take the first. */
  readonly services: Readonly<Record<string, Role>>;
  /** The operations that Skep refuses even without a fault. */
  readonly refuses: readonly OperationName[];
}

/** The name of the stack. */
export const STACK = "app";
/** The project's folder, which was copied to every node with an empty `data` in it. */
export const PROJECT = "/srv/app";

/** Histories begin in the first minute of an hour. No later backup hides that one has failed and was not tried again. */
export const BACKUP_MINUTES = [2, 4];

const SCHEDULE = `skep.backup.schedule: "${BACKUP_MINUTES.join()} * * * *", skep.backup.keep: "1", skep.backup.timeout: 45s`;
const ROOM = "resources: { reservations: { memory: 1G } }";

function database(mounts: string, rest = "", labels = "{}"): string {
  return `
services:
  db:
    image: postgres:\${TAG}
    volumes: [${mounts}]
    healthcheck: { test: pg_isready, interval: 1s, timeout: 1s }
    deploy:
      replicas: \${REPLICAS}
      labels: ${labels}
      ${ROOM}
${rest}`;
}

const ONE_DATABASE = { db: { replicas: [1, 0] } } as const;
const PREEMPTIBLE = "{ skep.preemptible: 'true' }";

export const SHAPES = {
  "database on ./data": {
    compose: database("./data:/var/lib/postgresql/data"),
    services: ONE_DATABASE,
    refuses: ["backup", "move"],
  },
  "database on an NFS path": {
    compose: database(`${SHARE}/db:/var/lib/postgresql/data`),
    services: ONE_DATABASE,
    refuses: ["backup"],
  },
  "database on an NFS volume": {
    compose: database(
      "data:/var/lib/postgresql/data",
      `volumes:
  data:
    driver_opts: { type: nfs, o: "addr=nas.example.com", device: ":/db" }`,
      PREEMPTIBLE,
    ),
    services: ONE_DATABASE,
    refuses: ["backup"],
  },
  "database with two volumes": {
    compose: database("data:/var/lib/postgresql/data, wal:/wal", "volumes: { data: {}, wal: {} }"),
    services: ONE_DATABASE,
    refuses: [],
  },
  "quorum of three": {
    compose: `
services:
  etcd:
    image: etcd:\${TAG}
    volumes: [data:/var/lib/etcd]
    healthcheck: { test: etcdctl endpoint health, interval: 1s, timeout: 1s }
    deploy:
      replicas: \${REPLICAS}
      labels: { skep.min-available: "2" }
      placement: { max_replicas_per_node: 1 }
      ${ROOM}
volumes:
  data: { name: "etcd-{{.Task.Slot}}" }`,
    services: { etcd: { replicas: [3, 4], minimum: 2 } },
    refuses: [],
  },
  "web application with a migration and a worker": {
    compose: `
services:
  web:
    image: shop:\${TAG}
    ports: ["80:8000"]
    healthcheck: { test: curl -f localhost:8000, interval: 1s, timeout: 1s }
    depends_on:
      migrate: { condition: service_completed_successfully }
      db: { condition: service_healthy }
    deploy:
      replicas: \${REPLICAS}
      labels: { skep.min-available: "1", skep.preemptible: "true" }
      update_config: { order: start-first, monitor: 10s }
      ${ROOM}
  worker:
    image: shop:\${TAG}
    command: work
    depends_on:
      migrate: { condition: service_completed_successfully }
    deploy: { replicas: 2 }
  migrate:
    image: shop:\${TAG}
    command: migrate
    depends_on:
      db: { condition: service_healthy }
    deploy:
      mode: replicated-job
      restart_policy: { condition: on-failure, max_attempts: 1 }
  db:
    image: postgres:17
    volumes: [data:/var/lib/postgresql/data]
    healthcheck: { test: pg_isready, interval: 1s, timeout: 1s }
volumes: { data: {} }`,
    services: {
      web: { replicas: [3, 2], minimum: 1, isWatched: true, awaitsMigration: true },
      worker: { replicas: [2], awaitsMigration: true },
      db: { replicas: [1] },
    },
    refuses: [],
  },
  "application behind a proxy sidecar": {
    compose: `
services:
  site:
    image: site:\${TAG}
    ports: [{ target: 443, published: 443, mode: host }]
    healthcheck: { test: curl -f localhost:8000, interval: 1s, timeout: 1s }
    pre_start: [{ command: migrate }]
    deploy:
      replicas: \${REPLICAS}
      labels: { skep.min-available: "1", skep.preemptible: "true" }
      update_config: { monitor: 10s }
      ${ROOM}
  proxy:
    image: nginx:1.27
    network_mode: service:site`,
    services: { site: { replicas: [3, 4], minimum: 1, isWatched: true, awaitsMigration: true } },
    refuses: ["backup"],
  },
  "services with backups": {
    compose: database(
      "data:/var/lib/postgresql/data, wal:/wal",
      `  uploads:
    image: files:1
    volumes: [uploads:/data]
    deploy: { labels: { ${SCHEDULE} } }
  cache:
    image: redis:7
    volumes: [cache:/data]
    deploy: { labels: { ${SCHEDULE}, skep.backup.command: dump ${STACK}_cache } }
  queue:
    image: rabbitmq:4
    volumes: [queue:/data]
    deploy: { labels: { ${SCHEDULE}, skep.backup.stop: "true" } }
volumes:
  data: { name: "data-{{.Task.Slot}}" }
  wal: { name: "wal-{{.Task.Slot}}" }
  uploads: {}
  cache: {}
  queue: {}`,
      `{ ${SCHEDULE}, skep.backup.stop: "true", skep.backup.command: dump ${STACK}_db }`,
    ),
    services: {
      db: { replicas: [2, 1], saves: 2 },
      uploads: { replicas: [1], saves: 1 },
      cache: { replicas: [1], saves: 1 },
      queue: { replicas: [1], saves: 1 },
    },
    refuses: [],
  },
} as const satisfies Record<string, Shape>;

export type ShapeName = keyof typeof SHAPES;

/** Whether the shape also goes through the operations and faults in backups.ts. */
export function hasBackups({ services }: Shape): boolean {
  return Object.values(services).some(({ saves }) => saves);
}

/** Whether the shape also goes through the operations in going-back.ts. Only named volumes have generations. */
export function goesBack(name: ShapeName): boolean {
  return /^volumes:(?![^]*type: nfs)/m.test(SHAPES[name].compose) && !hasBackups(SHAPES[name]);
}
