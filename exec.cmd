@rem Scripts in package.json begin with `exec`, so that npm's signals reach them. cmd.exe has no such command, and runs this file.
@%*
