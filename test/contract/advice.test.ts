import assert from "node:assert/strict";
import { lingerAdvice } from "../../contract/advice.ts";

describe("the advice on surviving a logout", () => {
  const user = { name: "ann", uid: 1000 };
  const session = "/run/systemd/users/1000";
  const among =
    (...paths: readonly string[]) =>
    (path: string): boolean =>
      paths.includes(path);

  it("recommends lingering where logind removes the user's files", () => {
    assert.match(lingerAdvice(user, among(session)), /loginctl enable-linger ann$/);
    assert.equal(lingerAdvice(user, among(session, "/var/lib/systemd/linger/ann")), "");
  });

  it("is empty for root, and without logind", () => {
    assert.equal(lingerAdvice({ name: "root", uid: 0 }, among("/run/systemd/users/0")), "");
    assert.equal(lingerAdvice(user, among()), "");
  });
});
