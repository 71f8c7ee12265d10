import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { make, type Fields } from "../../../proto/codec.ts";
import { MountType, type ContainerSpec } from "../../../proto/generated.ts";
import type { Runtime } from "../../../worker/runtime/runtime.ts";
import { containerTask, noFiles } from "../../worker/runtime/tasks.ts";
import { eventually, linesOf } from "../../worker/runtime/wait.ts";
import { IMAGE } from "../busybox-image.ts";
import { IMAGES, openEngineRuntime } from "../engine-runtime.ts";
import { useEngine } from "../engine.ts";

const { signal } = new AbortController();
const USUAL = "/var/run/docker.sock";

describe("a container that mounts the engine's socket", function () {
  this.timeout(60_000);
  const engine = useEngine();
  let dir: string;
  let path: string;
  let api: Server;
  let runtime: Runtime;
  let number = 0;

  /** Creates the socket as each swarmd does. */
  async function listen(): Promise<void> {
    api = createServer().listen(path);
    await once(api, "listening");
  }

  beforeEach(async () => {
    dir = mkdtempSync(join(tmpdir(), "skep-socket-"));
    mkdirSync(join(dir, "api"));
    path = join(dir, "api", "docker.sock");
    await listen();
    const own = engine().host.slice("unix://".length);
    const socket = { path, engine: own, names: [own, USUAL] };
    runtime = await openEngineRuntime(engine().host, dir, IMAGES, socket);
  });

  afterEach(async () => {
    await runtime.adopt(new Set(), signal);
    await runtime.close();
    api.close();
    rmSync(dir, { recursive: true });
  });

  /** Runs a container that prints which file it finds, at its start and whenever it is told to. */
  async function found(spec: Fields<ContainerSpec>, image = IMAGE) {
    const script = `trap "stat -L -c %i ${USUAL}" USR1; kill -USR1 $$; while :; do sleep 0.01; done`;
    const mount = make("Mount", { type: MountType.BIND, source: USUAL, target: USUAL });
    const mounts = [mount, ...(spec.mounts ?? [])];
    const command = ["sh", "-c", script];
    const task = containerTask(`s${++number}`, { image, command, ...spec, mounts });
    const controller = runtime.controller(task, noFiles);
    await controller.prepare(signal);
    await controller.start(signal);
    const { containerId } = (await controller.facts(signal)) ?? { containerId: "" };
    const sees = (file: string, times: number): Promise<void> =>
      eventually(async () => {
        const lines = await linesOf(controller);
        return lines.length === times && lines.at(-1) === `stdout ${statSync(file).ino}`;
      });
    return { sees, container: engine().docker.getContainer(containerId) };
  }

  it("reaches the swarm API through it, also after swarmd restarts", async () => {
    const { sees, container } = await found({});
    await sees(path, 1);
    api.close();
    await once(api, "close");
    await listen();
    await container.kill({ signal: "SIGUSR1" });
    await sees(path, 2);
  });

  it("reaches the swarm API in an image whose /var/run links to /run", async () => {
    const Cmd = ["sh", "-c", "busybox mkdir /var && busybox ln -s /run /var/run"];
    const maker = await engine().docker.createContainer({ Image: IMAGE, Cmd });
    await maker.start();
    await maker.wait();
    await maker.commit({ repo: "linked" });
    const { sees } = await found({}, "linked:latest");
    await sees(path, 1);
  });

  it("reaches the swarm API with a read-only root, or a mount on a parent directory", async () => {
    await (await found({ readOnly: true })).sees(path, 1);
    const above = make("Mount", { type: MountType.TMPFS, target: "/run" });
    await (await found({ mounts: [above] })).sees(path, 1);
  });

  it("reaches the swarm API beside a file that is mounted inside a read-only mount", async () => {
    mkdirSync(join(dir, "conf"));
    writeFileSync(join(dir, "conf/file"), "");
    const mounts = ["/conf", "/conf/file"].map((target) =>
      make("Mount", { type: MountType.BIND, source: dir + target, target, readOnly: true }),
    );
    await (await found({ mounts })).sees(path, 1);
  });

  it("reaches only the engine if so configured", async () => {
    const { sees } = await found({ ownEngineSocket: true });
    await sees(engine().host.slice("unix://".length), 1);
  });
});
