export function buildWebPages(): Promise<void>;
