version: 2
updates:
  # workflows/update.yml updates the npm packages.
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/prepare]
    schedule:
      interval: weekly
