/** A secret that its container writes to, as the Docker runtime places it for a task of the stack `shop`. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type Docker from "dockerode";
import { make } from "../../proto/codec.ts";
import { WritableFiles } from "../../worker/runtime/docker/writable-files.ts";
import { FileVolumeStore } from "../../worker/runtime/docker/file-volume-store.ts";
import { EngineVolumeStore } from "../../worker/runtime/docker/volume-store.ts";

/** Returns the path of the node's copy in `directory`. `original` is a path for the secret itself. */
export async function placeSecret(directory: string, original: string): Promise<string> {
  const target = make("FileTarget", { name: "/etc/app.ini", uid: "0", gid: "0", mode: 0o644 });
  const secrets = [make("SecretReference", { secretName: "shop_app-ini.1", file: target })];
  const container = make("ContainerSpec", { secrets, writableSecrets: [target.name] });
  const task = make("Task", {
    id: "task",
    serviceId: "app",
    serviceAnnotations: { name: "shop_app", labels: { "com.docker.stack.namespace": "shop" } },
    spec: make("TaskSpec", { runtime: "container", container }),
  });
  const data = Buffer.from("installed = no\n");
  writeFileSync(original, data);
  const files = [{ file: { kind: "secret", target, data }, path: original }] as const;
  const docker = { listContainers: () => Promise.resolve([]) } as unknown as Docker;
  const volumes = new FileVolumeStore(
    join(directory, "../file-volumes"),
    new EngineVolumeStore(docker),
    docker,
  );
  const { signal } = new AbortController();
  return (
    (await new WritableFiles(directory, volumes).place(task, files, null, signal))[0]?.path ?? ""
  );
}
