const tasks = new Set<() => void>();

/**
 * Runs `task` once when the process exits, which is before its worker threads end. Returns a function that cancels
 * this. All tasks share one listener, because Node.js warns of more than ten.
 */
export function atExit(task: () => void): () => void {
  if (tasks.size === 0) process.on('exit', onExit);
  tasks.add(task);
  return () => {
    tasks.delete(task);
    if (tasks.size === 0) process.off('exit', onExit);
  };
}

function onExit(): void {
  for (const task of tasks) {
    try {
      task();
    } catch {
      // A failed task must not change the application's exit code.
    }
  }
}
