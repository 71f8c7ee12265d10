import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { PRIVATE_MOUNTS_SCRIPT } from "../../contract/engine-mounts.ts";
import { skipWhere } from "../skip-where.ts";

const MACHINE = ["--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"];

/** Starts a process with the name dockerd behind the words `$1`, and the script behind `$2`. */
const SET_UP = `
  mount -t tmpfs none /run; mount --make-rshared /
  mkfifo /run/up
  $1 sh -c 'printf dockerd >/proc/self/comm; echo >/run/up; sleep 60; :' >/dev/null 2>&1 &
  read -r _ </run/up
  $2 sh -ec "$0"`;

const SLAVE = "unshare --mount --propagation slave";

describe("the check of the engine's mounts", () => {
  before(function () {
    skipWhere(this, spawnSync("unshare", [...MACHINE, "true"]).status === 0 ? "" : "it needs root");
  });

  for (const [expected, what, engine, own] of [
    ["private", "has a namespace like the snap's", SLAVE, ""],
    [
      "private",
      "has a namespace like that of PrivateMounts",
      `${SLAVE} unshare --mount --propagation shared`,
      "",
    ],
    ["", "is in the same namespace", "", ""],
    ["", "has a namespace whose mounts are shared", "unshare --mount --propagation unchanged", ""],
    [
      "",
      "shares its mounts with a swarmd in a namespace",
      "unshare --mount --propagation unchanged",
      SLAVE,
    ],
    ["", "is on the host, unlike swarmd", "", "unshare --mount"],
    ["", "runs in a container", "unshare --mount --net", ""],
    ["", "cannot be seen", SLAVE, "unshare --pid --fork --mount-proc"],
  ] as const)
    it(`${expected ? "finds" : "accepts"} an engine that ${what}`, () => {
      const args = [...MACHINE, "sh", "-ec", SET_UP, PRIVATE_MOUNTS_SCRIPT, engine, own];
      assert.equal(execFileSync("unshare", args, { encoding: "utf8" }), expected);
    });
});
