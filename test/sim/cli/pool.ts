import { fork } from "node:child_process";
import type { Task, TaskResult } from "./worker.ts";

/** Number of parallel processes. */
export const WORKERS = 2;

/** The tasks of a pool, and its callbacks. */
export interface PoolWork {
  /** The program of the workers: a main.ts of a simulator. */
  readonly main: string;
  readonly workers: number;
  /** Returns the next task; undefined when there are no more. */
  readonly next: () => Task | undefined;
  readonly onResult: (result: TaskResult) => void;
}

/** Runs all tasks in child processes. Rejects when a worker dies. */
export async function runPool(work: PoolWork): Promise<void> {
  await Promise.all(Array.from({ length: work.workers }, () => runWorker(work)));
}

function runWorker({ main, next, onResult }: PoolWork): Promise<void> {
  const child = fork(main, ["--worker"], { execArgv: [], stdio: "inherit" });
  return new Promise((resolve, reject) => {
    let task: Task | undefined;
    const proceed = (): void => {
      task = next();
      if (task) child.send(task);
      else child.disconnect();
    };
    child.on("message", (result: TaskResult) => {
      onResult(result);
      proceed();
    });
    child.on("error", reject);
    child.on("exit", (code) => {
      if (code === 0 && !task) return resolve();
      const during = task ? ` in seed ${task.seed}` : "";
      reject(new Error(`a worker of the simulator died${during}: ${child.signalCode ?? code}`));
    });
    proceed();
  });
}
