/**
 * Keeps two database servers of this node off one directory that their specs name differently, as through a link or an external
 * volume. The managers keep servers with equal names apart (`manager/scheduler/filters/database-servers.ts`), but only the node
 * can tell where a name leads.
 */
import { realpath } from "node:fs/promises";
import type Docker from "dockerode";
import { SHARES_DATA_LABEL } from "../../../contract/api/labels.ts";
import type { ServerFiles } from "../../../contract/database-files.ts";
import { keyOn } from "../../../contract/database.ts";
import { deviceOf } from "../../../contract/local-volume.ts";
import { abortable } from "../../../lib/abort.ts";
import { failedPrecondition, type SwarmError } from "../../../lib/errors.ts";
import { mayShareFiles } from "../../../model/data/database-servers.ts";
import type { Task } from "../../../proto/generated.ts";
import { thisHostsPaths } from "../../data/host-paths.ts";
import { NEVER_RAN } from "../interruption.ts";
import type { ContainerView } from "./container-view.ts";
import { engineCallIfFound } from "./engine-client.ts";

/** A container that runs the server of a known database. */
export interface DatabaseServer {
  readonly task: Task;
  /** The server's data files, once for each name of the one mount that has them; it may have two. */
  readonly files: readonly [ServerFiles, ...ServerFiles[]];
  readonly view: Pick<ContainerView, "look">;
}

/**
 * Whether this node has to compare the two servers' directories. Not if their mounts have the same name: the managers
 * have decided about those, by labels that may be newer than those of the tasks.
 */
function mayBeRivals(a: DatabaseServer, b: DatabaseServer): boolean {
  const haveOneName = a.files.some(({ key }) => b.files.some((other) => other.key === key));
  return !haveOneName && !mayShareFiles(a.task.serviceAnnotations, b.task.serviceAnnotations);
}

function refusal(server: DatabaseServer, rival: DatabaseServer): SwarmError {
  const other = rival.task.serviceAnnotations?.name ?? "";
  return failedPrecondition(
    `another database server uses the same files: ${other} has them under the name ${rival.files[0].source}. ` +
      `Stop ${other}, or mount another source than ${server.files[0].source} (if both may write at once, set the label ${SHARES_DATA_LABEL}=${other})`,
    { details: NEVER_RAN },
  );
}

export class DatabaseServers {
  readonly #docker: Docker;
  /** Each server, with the key of its real directory once that is known. A running container keeps its directory if a link changes. */
  readonly #keys = new Map<DatabaseServer, string | undefined>();
  readonly #starting = new Set<DatabaseServer>();

  constructor(docker: Docker) {
    this.#docker = docker;
  }

  /** Adds a server, which may be running since before swarmd started. */
  add(server: DatabaseServer): void {
    this.#keys.set(server, undefined);
  }

  remove(server: DatabaseServer): void {
    this.#keys.delete(server);
  }

  /**
   * Call it before each start of the server, and dispose of the result after that start.
   * @throws SwarmError `failed-precondition` if another server has the files. The next task then has the service's current labels.
   */
  async acquire(server: DatabaseServer, signal: AbortSignal): Promise<Disposable> {
    const key = await this.#locate(server, signal);
    // Of two servers that start together, the later one sees the earlier one here.
    const earlier = new Set(this.#starting);
    using start = new DisposableStack();
    this.#starting.add(server);
    start.defer(() => void this.#starting.delete(server));
    for (const [other, known] of this.#keys) {
      if ((known ?? key) !== key || !mayBeRivals(server, other)) continue;
      if (!earlier.has(other) && !(await other.view.look(signal))?.State.Running) continue;
      if ((known ?? (await this.#locate(other, signal))) === key) throw refusal(server, other);
    }
    return start.move();
  }

  async #locate(server: DatabaseServer, signal: AbortSignal): Promise<string> {
    const [{ kind, directory }] = server.files;
    const path = await this.#pathOf(directory.source, signal);
    // A call to a dead file server would block one of Node's four I/O threads. The engine may read what this process may not.
    const isLocal = path.startsWith("/") && !thisHostsPaths.networkTest()(path);
    const real = isLocal ? realpath(path).catch(() => path) : Promise.resolve(path);
    const key = `${kind} ${keyOn(await abortable(real, signal), directory)}`;
    if (this.#keys.has(server)) this.#keys.set(server, key);
    return key;
  }

  /** The directory or device behind a mount's source. A plugin's volume has only its name. */
  async #pathOf(source: string, signal: AbortSignal): Promise<string> {
    if (source.startsWith("/")) return source;
    const volume = await engineCallIfFound(() => this.#docker.getVolume(source).inspect(), signal);
    if (volume?.Driver !== "local") return source;
    return deviceOf(volume.Driver, volume.Options ?? {}) || volume.Mountpoint;
  }
}
