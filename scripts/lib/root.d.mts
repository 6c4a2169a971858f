export const root: string;
export const COMPILE_CACHE: string;
