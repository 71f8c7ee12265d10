import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ContainerInspectInfo } from "dockerode";
import { hasAnonymousFiles } from "../../../../worker/runtime/docker/anonymous-mounts.ts";

describe("a container without a known task", () => {
  it("keeps its anonymous logs only where skep.data could have named them", async () => {
    using dir = fs.mkdtempDisposableSync(join(tmpdir(), "skep-anonymous-"));
    fs.writeFileSync(join(dir.path, "audit"), "row");
    const Target = "/var/log/audit";
    const container = (...Mounts: readonly object[]) =>
      ({
        State: { Status: "exited" },
        HostConfig: { Mounts },
        Mounts: [{ Name: "a".repeat(64), Destination: Target, Source: dir.path }],
      }) as unknown as ContainerInspectInfo;
    assert.equal(await hasAnonymousFiles(container()), false);
    assert.equal(await hasAnonymousFiles(container({ Type: "volume", Source: "", Target })), true);
  });
});
