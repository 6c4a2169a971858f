// LevelDB for the child process that test-opens a database, which may crash if the database is damaged.
export { Level } from 'level';
