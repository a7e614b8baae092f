# Prometheus' alert rules for Synod's nodes. They expect the job to be called synod.
groups:
  - name: synod
    rules:
      - alert: SynodNodeDown
        expr: up{job="synod"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Start the node, or read its log. If it runs, Prometheus' list of targets shows the error, such as 401 for a withdrawn token."

      - alert: SynodNodeNotReady
        expr: synod_ready == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} takes no payments"
          description: "`synod doctor` says why. A node that catches up becomes ready by itself."

      - alert: SynodNodeStalled
        expr: synod_stalled_seconds > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has made no progress for {{ $value | humanizeDuration }}"
          description: "The disk probably hangs, and a restart does not help then. `synod doctor` names the thread that waits."

      - alert: SynodMemberMissing
        expr: synod_member_voting == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} is absent, stalled, lagging or does not vote, as {{ $labels.instance }} sees it"
          description: "The committee tolerates fewer failures now. `synod doctor` says whether the member is down, cut off, stalled, lagging, or must rejoin."

      # Members report their own heights, so lagging ones still count here.
      - alert: SynodQuorumLost
        expr: synod_members_voting + synod_members_lagging < synod_members_quorum
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} sees only {{ $value }} voting members: no payment becomes final there"
          description: "Start the missing members, or repair their disks or connections. `synod chain validators` names them."

      - alert: SynodHashSplit
        expr: synod_hash_split_height > 0
        labels: {severity: critical}
        annotations:
          summary: 'Members disagree with {{ $labels.instance }} about the hash of block {{ $value | printf "%.0f" }}'
          description: "`synod doctor` names the members. Follow 'Members compute different hashes' in docs/recovery.md."

      # Under proof of work, long waits are normal.
      - alert: SynodPaymentsWait
        expr: synod_pool_oldest_seconds > 60 and synod_members
        labels: {severity: critical}
        annotations:
          summary: "A payment has waited for {{ $value | humanizeDuration }} at {{ $labels.instance }}"
          description: "The committee is stuck or overloaded. `synod doctor` says what it waits for."

      - alert: SynodLeaderUnstable
        expr: sum without (reason) (increase(synod_leader_changes_total{reason!="new_epoch"}[15m])) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} saw more than 10 changes of leader in 15 minutes"
          description: "A link or a disk is slow. `synod chain peers` shows the links, and the page shows each change's reason."

      - alert: SynodClocksDiffer
        expr: synod_member_clock_skew_seconds >= 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clocks of {{ $labels.member }} and {{ $labels.instance }} differ by {{ $value | humanizeDuration }}"
          description: "`synod doctor` says which clock is wrong. Run `timedatectl set-ntp true` on that machine."

      - alert: SynodNewEvidence
        expr: synod_evidence > min_over_time(synod_evidence[1d])
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has new evidence of a lie or a fork"
          description: "`synod chain evidence` names the member. Remove it, or replace its key."

      - alert: SynodDiskLow
        expr: synod_disk_free_bytes < 2 * 1024^3 or predict_linear(synod_disk_free_bytes[6h], 86400) < 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} has less than 2 GiB left, or will be full within a day"
          description: "Free some space, or set storage.keep."

      - alert: SynodDiskFull
        expr: synod_disk_free_bytes < 32 * 1024^2
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full"
          description: "Free some space. The node waits for it, and continues by itself."

      - alert: SynodVersionsDiffer
        expr: count by (job) (count by (job, version, commit) (synod_build_info)) > 1
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "The nodes have run different versions for a day"
          description: "Finish the upgrade. `synod chain peers` shows each member's version."
