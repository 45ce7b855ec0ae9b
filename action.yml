name: Kafka rehearsal
description: Injects faults into a simulation of your Kafka cluster and writes a job summary.
branding: { icon: activity, color: orange }

inputs:
  mode:
    description: >-
      `gate` runs scenarios as written. `sweep` adds random faults. `survive` checks that the
      cluster tolerates the failure given in `loss`.
    default: sweep
  scenarios:
    description: Space-separated scenario files or library scenario names. Required for `gate`.
  cluster:
    description: Space-separated cluster configuration files, such as docker-compose.yml.
  kafka-version:
    description: The Kafka version to run a sweep on, such as 4.1 or 3.9-zookeeper.
  seeds:
    description: "A seed range such as 1..50. Default: 1..20 for `gate`; `sweep` runs until its time limit."
  time-limit:
    description: The maximum duration of a sweep.
    default: 10m
  loss:
    description: The failure that the cluster must tolerate in `survive` mode, such as `any zone`.
    default: any broker
  baseline:
    description: A baseline file that lists known weaknesses, for `survive` mode.
  junit:
    description: Write a JUnit report to this file.
  allow-commands:
    description: >-
      Set to `true` to run the commands in a scenario's `[application]` table. Anyone who can change
      the scenario, for example in a pull request, can then run code in this job.
    default: "false"

runs:
  using: composite
  steps:
    - id: source
      name: Hash the rehearsal sources
      shell: bash
      working-directory: ${{ github.action_path }}
      run: |
        digest=$(find Cargo.* sim broker coordinator reports scenarios -type f -print0 |
          sort -z | xargs -0 shasum -a 256 | shasum -a 256)
        echo "digest=${digest:0:16}" >> "$GITHUB_OUTPUT"
    - id: cache
      uses: actions/cache@v4
      with:
        path: ${{ runner.temp }}/rehearsal/bin
        key: rehearsal-${{ runner.os }}-${{ runner.arch }}-${{ steps.source.outputs.digest }}
    - name: Build rehearsal
      if: steps.cache.outputs.cache-hit != 'true'
      shell: bash
      working-directory: ${{ github.action_path }}
      run: |
        rust=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
        rustup toolchain install --profile minimal "$rust"
        cargo "+$rust" install --locked --path scenarios/crates/frontends/cli \
          --root "$RUNNER_TEMP/rehearsal" --target-dir "$RUNNER_TEMP/rehearsal-build"
    - name: Run rehearsal
      shell: bash
      run: '"$GITHUB_ACTION_PATH/.ci/action"'
      env:
        REHEARSAL: ${{ runner.temp }}/rehearsal/bin/rehearsal
        MODE: ${{ inputs.mode }}
        SCENARIOS: ${{ inputs.scenarios }}
        CLUSTER: ${{ inputs.cluster }}
        KAFKA_VERSION: ${{ inputs.kafka-version }}
        SEEDS: ${{ inputs.seeds }}
        TIME_LIMIT: ${{ inputs.time-limit }}
        LOSS: ${{ inputs.loss }}
        BASELINE: ${{ inputs.baseline }}
        ALLOW_COMMANDS: ${{ inputs.allow-commands }}
        JUNIT: ${{ inputs.junit }}
