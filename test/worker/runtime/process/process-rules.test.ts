import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { isSwarmError } from "../../../../lib/errors.ts";
import { make } from "../../../../proto/codec.ts";
import {
  boundingSet,
  sysctlFiles,
  memoryUlimit,
  ulimitOptions,
} from "../../../../worker/runtime/process/limits.ts";
import { fstabLine, pathInRoot } from "../../../../worker/runtime/process/mount-plan.ts";
import {
  planProcess,
  privilegesOf,
  refuseWithoutSandbox,
} from "../../../../worker/runtime/process/process-plan.ts";
import { HOST_ACCOUNTS } from "../../../../worker/runtime/identity.ts";
import type { TaskInterface } from "../../../../worker/runtime/runtime.ts";
import { processTask } from "../tasks.ts";
import { errorWith } from "../../../assert-error.ts";

describe("capabilities of a process", () => {
  const names = (set: string): readonly string[] => set.split(",").slice(1);

  it("default to Docker's", () => {
    assert.equal(names(boundingSet([], [])).length, 14);
    assert.ok(!boundingSet([], []).includes("sys_admin"));
  });

  it("are added and dropped by name, with prefix or without", () => {
    assert.ok(names(boundingSet(["CAP_SYS_TIME"], [])).includes("+sys_time"));
    assert.ok(!names(boundingSet([], ["CHOWN"])).includes("+chown"));
    assert.equal(boundingSet(["NET_ADMIN"], ["ALL"]), "-all,+net_admin");
    assert.equal(boundingSet(["ALL"], ["SYS_ADMIN"]), "+all,-sys_admin");
  });

  it("have shell-safe names", () => {
    assert.throws(
      () => boundingSet(["a,+b"], []),
      (error) => isSwarmError(error, "invalid"),
    );
  });
});

describe("the user of a process", () => {
  let dir = "";
  const accounts = () => ({ passwd: join(dir, "passwd"), group: join(dir, "group") });
  const idsOf = (fields: object, files = accounts()) => {
    const { uid, gid, groups } = privilegesOf(make("ProcessSpec", fields), files, []);
    return [uid, gid, ...groups];
  };

  before(() => {
    dir = mkdtempSync(join(tmpdir(), "accounts-"));
    const users = ["root:x:0:0", "toor:x:0:7", "halt:x:7:0", "ada:x:8:8", "web:x:9:9", "+:::"];
    writeFileSync(accounts().passwd, users.join("\n"));
    writeFileSync(accounts().group, "root:x:0:ada\nlogs:x:4:web\n");
  });
  after(() => rmSync(dir, { recursive: true }));

  it("has the ids of its account", () => {
    assert.deepEqual(idsOf({ user: "web" }), [9, 9, 4]);
  });

  for (const user of ["4294967295", "4294967296", "18446744073709551616", "9:4294967296", "+"])
    it(`cannot be ${user}, which the kernel would take for root`, () => {
      assert.throws(() => idsOf({ user }), /must be a number from 0 to 4294967294/);
    });

  for (const user of ["toor", "halt", "7", "ada"])
    it(`cannot be ${user}, whose account has the id or the group of root`, () => {
      assert.throws(
        () => idsOf({ user }),
        errorWith({ code: "denied", mentions: [`--user ${user}:`] }),
      );
    });

  it("has root's ids if the spec says so, which only an admin may", () => {
    assert.deepEqual(idsOf({ user: "root" }), [0, 0]);
    assert.deepEqual(idsOf({ user: "halt:0" }), [7, 0]);
  });

  it("is in nogroup if the node has no such account, and in group 0 only in its own root", () => {
    assert.deepEqual(idsOf({ user: "54321" }, HOST_ACCOUNTS), [54321, 65534]);
    assert.deepEqual(idsOf({ user: "54321", rootFs: "/srv/image" }), [54321, 0]);
  });
});

describe("ulimits of a process", () => {
  it("map to prlimit options", () => {
    const limits = [
      make("Ulimit", { name: "nofile", soft: 10, hard: 20 }),
      make("Ulimit", { name: "core", soft: -1, hard: -1 }),
    ];
    assert.deepEqual(ulimitOptions(limits), ["--nofile=10:20", "--core=unlimited:unlimited"]);
  });

  it("are rejected if unknown", () => {
    const limits = [make("Ulimit", { name: "nothing", soft: 1, hard: 1 })];
    assert.throws(() => ulimitOptions(limits), /invalid ulimit type/);
  });

  it("substitute for a memory limit if there are no control groups", () => {
    assert.deepEqual(memoryUlimit(0), []);
    assert.deepEqual(memoryUlimit(4096), ["--data=4096:4096"]);
  });
});

describe("sysctls of a process", () => {
  it("map to files of a namespace", () => {
    const files = sysctlFiles({ "kernel.shmmax": "1", "net.core.somaxconn": "9" }, true);
    assert.deepEqual(files, [
      { path: "/proc/sys/kernel/shmmax", value: "1" },
      { path: "/proc/sys/net/core/somaxconn", value: "9" },
    ]);
  });

  for (const name of ["kernel.panic", "vm.swappiness", "net../../kernel.panic", "fs.mqueue.a b"])
    it(`are rejected if they are host-wide: ${name}`, () => {
      assert.throws(
        () => sysctlFiles({ [name]: "1" }, true),
        errorWith({ code: "invalid", reason: "not-supported", field: name }),
      );
    });

  it("for networking require the task's own network namespace", () => {
    assert.throws(
      () => sysctlFiles({ "net.core.somaxconn": "9" }, false),
      /attach it to a network/,
    );
  });
});

describe("a path in a root file system", () => {
  let dir: string;

  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), "skep-root-"));
    mkdirSync(join(dir, "root/etc"), { recursive: true });
  });

  afterEach(() => rmSync(dir, { recursive: true }));

  it("never escapes the root through symlinks", async () => {
    const root = join(dir, "root");
    symlinkSync("/etc", join(root, "absolute"));
    symlinkSync("../../../..", join(root, "up"));
    symlinkSync("up/etc", join(root, "chain"));
    assert.equal(pathInRoot(root, "/absolute/passwd"), join(root, "etc/passwd"));
    assert.equal(pathInRoot(root, "/up/etc/x"), join(root, "etc/x"));
    assert.equal(pathInRoot(root, "/chain/x"), join(root, "etc/x"));
    assert.equal(pathInRoot(root, "/../../../etc"), join(root, "etc"));
    await fc.assert(
      fc.property(
        fc.array(fc.constantFrom("..", "up", "absolute", "chain", "etc", "x")),
        (names) => {
          const path = pathInRoot(root, `/${names.join("/")}`);
          assert.ok(path === root || path.startsWith(`${root}/`), path);
        },
      ),
    );
  });

  it("is rejected on a symlink loop", () => {
    const root = join(dir, "root");
    symlinkSync("b", join(root, "a"));
    symlinkSync("a", join(root, "b"));
    assert.throws(() => pathInRoot(root, "/a/x"), /too many symbolic links/);
  });
});

describe("lines of an fstab", () => {
  it("keep blanks and backslashes", () => {
    const entry = { source: "/a b", target: "/t", type: "none", options: ["bind"], isFile: false };
    assert.equal(fstabLine(entry, "/c\\d\te"), "/a\\040b /c\\134d\\011e none bind 0 0");
  });
});

describe("the network of a process", () => {
  const planned = (...names: readonly string[]) => {
    const task = processTask("t", { command: ["true"] });
    const networks = names.map((nodeNetwork) =>
      make("NetworkAttachmentConfig", { target: "n", nodeNetwork }),
    );
    const on = { ...task, spec: task.spec && { ...task.spec, networks } };
    return planProcess(on, {}, []).ownNetwork;
  };

  it("is the host network, unless it joins a cluster network", () => {
    assert.deepEqual([planned(), planned("host"), planned("")], [false, false, true]);
  });

  it("is never a container engine's", () => {
    assert.throws(
      () => planned("bridge"),
      errorWith({ code: "invalid", reason: "not-supported", kind: "network", name: "bridge" }),
    );
  });
});

describe("a node without namespaces", () => {
  const asked = [
    ["a root file system", { rootFs: "/srv" }],
    ["a read-only root", { readOnly: true }],
    ["mounts", { mounts: [make("Mount")] }],
    ["groups", { groups: ["audio"] }],
    ["sysctls", { sysctls: { "kernel.shmmax": "1" } }],
    ["capabilities", { capabilityAdd: ["NET_ADMIN"] }],
    ["devices", { devices: ["/dev/kvm"] }],
    ["hosts of its own", { hosts: ["10.0.0.1 db"] }],
    ["a DNS configuration of its own", { dnsConfig: make("DnsConfig", { search: ["lan"] }) }],
  ] as const;
  for (const [what, spec] of asked)
    it(`rejects ${what} and suggests a fix`, () => {
      const task = processTask("t1", { command: ["true"], ...spec });
      assert.throws(
        () => refuseWithoutSandbox(task, "swarmd does not run as root"),
        (error) =>
          isSwarmError(error, "failed-precondition") &&
          error.message.includes(what) &&
          error.message.includes("swarmd does not run as root") &&
          error.message.includes("engine.labels.skep.process.isolation==namespaces"),
      );
    });

  it("rejects a task on an overlay, and names the overlay", () => {
    const task = processTask("t1", { command: ["true"] });
    const interfaces = [{ networkName: "back" } as TaskInterface];
    assert.throws(
      () => refuseWithoutSandbox(task, "swarmd does not run as root", interfaces),
      errorWith({
        code: "failed-precondition",
        mentions: ["network back", "swarmd does not run as root"],
      }),
    );
  });

  it("rejects a swap limit and swappiness", () => {
    const { spec, ...task } = processTask("t1", { command: ["true"] });
    for (const field of ["swapBytes", "memorySwappiness"]) {
      const resources = make("ResourceRequirements", { [field]: { value: 0 } });
      const limited = { ...task, spec: spec && { ...spec, resources } };
      assert.throws(() => refuseWithoutSandbox(limited, "no root"), /a process a .*swap/);
    }
  });

  it("accepts a plain process", () => {
    refuseWithoutSandbox(processTask("t1", { command: ["true"] }), "no reason");
  });
});
