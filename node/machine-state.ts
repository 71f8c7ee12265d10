import { execFile } from "node:child_process";

/** How long systemd may take to answer. */
const ANSWER_MAX_MS = 3_000;

/**
 * Whether systemd stops this process because the machine shuts down or reboots. False if systemd has not started it, or
 * does not answer.
 */
export function isMachineStopping(env: NodeJS.ProcessEnv): Promise<boolean> {
  if (!env["INVOCATION_ID"]) return Promise.resolve(false);
  return new Promise((resolve) => {
    // The exit code is 0 only for the state "running".
    execFile("systemctl", ["is-system-running"], { timeout: ANSWER_MAX_MS }, (_, state) =>
      resolve(state.trim() === "stopping"),
    );
  });
}
