import assert from "node:assert/strict";
import { userNamespaceRefusal } from "../../../worker/network/rootless/user-namespace.ts";

describe("a machine that forbids unprivileged user namespaces", () => {
  const refusalWith = (settings: Readonly<Record<string, string>>): string =>
    userNamespaceRefusal("Operation not permitted", (path) => settings[path] ?? "");

  it("gets an error that names the setting to change", () => {
    for (const [path, value, allowed] of [
      ["kernel/unprivileged_userns_clone", "0", "kernel.unprivileged_userns_clone=1"],
      [
        "kernel/apparmor_restrict_unprivileged_userns",
        "1",
        "kernel.apparmor_restrict_unprivileged_userns=0",
      ],
      ["user/max_user_namespaces", "0", "user.max_user_namespaces=10000"],
    ] as const)
      assert.equal(
        refusalWith({ [path]: value }),
        "ordinary users may not make user namespaces here (Operation not permitted): " +
          `run \`sysctl -w ${allowed}\` as root`,
      );
  });

  it("gets advice to run swarmd as root if no known setting is the cause", () => {
    const settings = { "kernel/unprivileged_userns_clone": "1", "user/max_user_namespaces": "9" };
    assert.match(refusalWith(settings), /\(Operation not permitted\): run swarmd as root$/);
  });
});
