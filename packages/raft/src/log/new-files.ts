/**
 * Is notified of what the storage creates, so that it can change the owner. The paths may be gone already, and nothing
 * here may throw.
 */
export interface NewFiles {
  /** `path` is a new file, which has no content yet, or a directory that is new or has new files. */
  onCreated(path: string): void;
  /** LevelDB's own threads can create files in `directory` until the returned function is called. */
  watch(directory: string): () => void;
}
