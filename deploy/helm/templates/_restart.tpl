{{/*
Rejects an upgrade whose rolling update would stop a pod that is needed: for the majority of a
broker group, or as the last name server. Takes root, set, template, replicas, needsMajority and
optionally witnessSet.

Kubernetes replaces pods from the highest ordinal down, and ignores disruption budgets. With
podManagementPolicy Parallel it waits only for the pods that it has replaced, not for lower ones.
OrderedReady would wait for all, but an installed StatefulSet cannot change to it, and its first
pod would wait forever for a majority.
*/}}
{{- define "ringledger.checkRestart" }}
{{- $release := .root.Release }}
{{- $installed := lookup "apps/v1" "StatefulSet" $release.Namespace .set }}
{{- $restarts := ne (dig "metadata" "annotations" "checksum/template" "" $installed) (sha256sum .template) }}
{{- /* While the number changes, only the pods of both sizes are sure to be replicas. */}}
{{- $count := min .replicas (dig "spec" "replicas" 0 $installed) | int }}
{{- $isConfirmed := eq (int .root.Values.confirmOutage) $release.Revision }}
{{- if and $restarts (gt $count 1) (not $isConfirmed) }}
{{- $down := list }}
{{- /* Beside an odd number of pods, a witness is only joining or leaving. */}}
{{- $hasWitness := and .witnessSet (eq (mod $count 2) 0) | empty | not }}
{{- $witness := printf "%s-0" (.witnessSet | default "") }}
{{- if and $hasWitness (not (include "ringledger.isUp" (list $release $witness))) }}
{{- $down = list $witness }}
{{- end }}
{{- $voters := add $count (ternary 1 0 $hasWitness) }}
{{- $needed := ternary (add1 (div $voters 2)) 1 .needsMajority }}
{{- range $ordinal := until $count }}
{{- $name := printf "%s-%d" $.set $ordinal }}
{{- if not (include "ringledger.isUp" (list $release $name)) }}
{{- $down = append $down $name }}
{{- else if lt (sub $voters (add1 (len $down))) $needed }}
{{- $loss := ternary "its broker group without a majority" "no name server" $.needsMajority }}
{{- fail (printf "this upgrade would restart %s and leave %s. Not ready: %s. Repeat it when they are ready, or accept the outage with --set confirmOutage=%d" $name $loss (join ", " $down) $release.Revision) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Empty unless the pod is ready and not terminating. Takes a list of the release and a name. */}}
{{- define "ringledger.isUp" }}
{{- $pod := lookup "v1" "Pod" (first .).Namespace (last .) }}
{{- if not (dig "metadata" "deletionTimestamp" "" $pod) }}
{{- range dig "status" "conditions" list $pod }}
{{- if and (eq .type "Ready") (eq .status "True") }}up{{ end }}
{{- end }}
{{- end }}
{{- end }}
