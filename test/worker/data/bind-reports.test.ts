import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { isOnNetwork } from "../../../lib/mount-table.ts";
import { BindSourceState as State } from "../../../proto/generated.ts";
import { BindReports } from "../../../worker/data/bind-reports.ts";
import { thisHostsPaths, type HostPaths } from "../../../worker/data/host-paths.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const { signal } = new AbortController();

describe("a node's report on bind sources", () => {
  it("tells missing, empty and filled directories from files and devices", async () => {
    const root = fs.mkdtempSync(path.join(os.tmpdir(), "skep-binds-"));
    try {
      for (const file of ["kept/.gitkeep", "data/PG_VERSION", "file"]) {
        fs.mkdirSync(path.dirname(path.join(root, file)), { recursive: true });
        fs.writeFileSync(path.join(root, file), "");
      }
      fs.symlinkSync("data", path.join(root, "link"));
      const paths = ["none", "file/below", "kept", "data", "link", "file", "/dev/null"];
      const found = await Promise.all(
        paths.map((one) => thisHostsPaths.inspect(path.resolve(root, one))),
      );
      const { MISSING, EMPTY, FILLED, SPECIAL } = State;
      assert.deepEqual(
        found.map(({ state }) => state),
        [MISSING, MISSING, EMPTY, FILLED, FILLED, FILLED, SPECIAL],
      );
    } finally {
      fs.rmSync(root, { recursive: true });
    }
  });

  it("goes by the innermost and latest mount to find network file systems", () => {
    const mounts = [
      { point: "/", type: "ext4" },
      { point: "/mnt/nas", type: "autofs" },
      { point: "/mnt/nas", type: "nfs4" },
      { point: "/mnt/nas/cache", type: "tmpfs" },
      { point: "/mnt/pool", type: "fuse.mergerfs" },
    ];
    const paths = ["/mnt/nas", "/mnt/nas/db", "/mnt/nas2", "/mnt/nas/cache/x", "/mnt/pool/db"];
    assert.deepEqual(
      paths.filter((one) => isOnNetwork(one, mounts)),
      ["/mnt/nas", "/mnt/nas/db"],
    );
  });

  it("is not held up by a file server that hangs, and asks it only once", async () => {
    const asked: string[] = [];
    const paths: HostPaths = {
      networkTest: () => (one) => one.startsWith("/nas"),
      inspect: (one) => {
        asked.push(one);
        if (one.startsWith("/nas")) return new Promise(() => {});
        return Promise.resolve({ state: State.EMPTY, isNetwork: false });
      },
    };
    const clock = new SimClock();
    const reports = new BindReports(paths, clock);
    reports.ask(["/nas/db", "/srv/db"]);
    for (let round = 0; round < 2; round++) {
      const report = reports.report(signal);
      await clock.advance(1_000);
      assert.deepEqual((await report).sources, [
        { path: "/nas/db", state: State.FILLED, isNetwork: true },
        { path: "/srv/db", state: State.EMPTY, isNetwork: false },
      ]);
    }
    assert.deepEqual(asked.toSorted(), ["/nas/db", "/srv/db", "/srv/db"]);
  });
});
