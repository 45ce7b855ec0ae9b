### The texts of an interactive report.

cluster-agrees =
    { $mode ->
        [kraft] 모든 브로커의 상태가 메타데이터 로그와 일치합니다.
       *[zookeeper] 모든 브로커의 상태가 주키퍼의 기록과 일치합니다.
    }
cluster-committed = 커밋됨
cluster-dead-but-registered =
    { $mode ->
        [kraft] { $broker }: 죽었지만 아직 펜싱되지 않았습니다.
       *[zookeeper] { $broker }: 죽었지만 주키퍼 세션은 아직 남아 있습니다.
    }
cluster-dead-leader =
    { $mode ->
        [kraft] { $broker }: 메타데이터 로그에는 { $partition }의 리더로 적혀 있지만 죽었습니다.
       *[zookeeper] { $broker }: 주키퍼에는 { $partition }의 리더로 적혀 있지만 죽었습니다.
    }
cluster-leader-without-quorum =
    { $mode ->
        [kraft] 컨트롤러: 쿼럼 없는 리더, 투표자 { $voters }대 중 { $up }대 실행
       *[zookeeper] 주키퍼: 쿼럼 없는 리더, { $voters }대 중 { $up }대 실행
    }
cluster-more-differences = 그 밖의 차이 { $count }건
cluster-new-leader =
    { $mode ->
        [kraft] 컨트롤러: 새 리더가 팔로워를 기다리는 중, 투표자 { $voters }대 중 { $up }대 실행
       *[zookeeper] 주키퍼: 새 리더가 팔로워를 기다리는 중, { $voters }대 중 { $up }대 실행
    }
cluster-no-leader =
    { $mode ->
        [kraft] 컨트롤러: 리더 없음, 투표자 { $voters }대 중 { $up }대 실행
       *[zookeeper] 주키퍼: 리더 없음, { $voters }대 중 { $up }대 실행
    }
cluster-partition = 파티션
cluster-quorum =
    { $mode ->
        [kraft] 컨트롤러: 쿼럼 있음, 투표자 { $voters }대 중 { $up }대 실행
       *[zookeeper] 주키퍼: 쿼럼 있음, { $voters }대 중 { $up }대 실행
    }
cluster-running-but-unregistered =
    { $mode ->
        [kraft] { $broker }: 실행 중이지만 펜싱되어 있습니다.
       *[zookeeper] { $broker }: 실행 중이지만 주키퍼 세션이 없습니다.
    }
cluster-separate-ensembles = 주키퍼: 서로 다른 앙상블
cluster-several-leaders =
    { $mode ->
        [kraft] 컨트롤러: { $count }대가 동시에 리더
       *[zookeeper] 주키퍼: 서버 { $count }대가 동시에 리더
    }
cluster-stale-controller =
    { $mode ->
        [kraft] { $broker }: 자신이 컨트롤러라고 믿습니다(에포크 { $epoch }). 액티브 컨트롤러: { $actual }.
       *[zookeeper] { $broker }: 자신이 컨트롤러라고 믿습니다(에포크 { $epoch }). 주키퍼의 기록: { $actual }.
    }
cluster-stale-leader =
    { $mode ->
        [kraft] { $broker }: 자신이 { $partition }의 리더라고 믿습니다(에포크 { $epoch }). 메타데이터 로그: { $actual }(에포크 { $actualEpoch }).
       *[zookeeper] { $broker }: 자신이 { $partition }의 리더라고 믿습니다(에포크 { $epoch }). 주키퍼의 기록: { $actual }(에포크 { $actualEpoch }).
    }
cluster-title = { $time } 시점의 클러스터
events-all = 전체 { $count }건
events-causes = 원인이 된 이벤트
events-client = 클라이언트
events-failed = 실패
events-no-causes = 기록된 원인이 없습니다.
events-search-events = 이벤트 검색
events-step = 단계
events-title = 이벤트 로그
events-why-label = 원인: { $node } { $event }
legend-available = 정상
legend-expected = 시나리오가 허용하는 중단
legend-outage = 중단
legend-partition = 색: 리더, 높이: ISR 크기, 점선: min.insync.replicas
legend-session =
    { $mode ->
        [kraft] 펜싱되지 않음: 컨트롤러가 살아 있다고 보는 기간
       *[zookeeper] 세션: 주키퍼가 살아 있다고 보는 기간
    }
logs-acknowledged = 성공 응답함, 커밋 확인 전
logs-committed = 커밋됨(이 노드 기준)
logs-about-down = 다운되었거나 시작 중인 노드에는 마지막으로 확인된 로그를 표시합니다.
logs-about-transactions = ‘커밋됨’은 복제가 끝났다는 뜻이며, 어보트된 트랜잭션도 포함합니다.
logs-different = 로그가 서로 다름
logs-index = 인덱스
logs-lost = 유실됨
logs-lost-count = { $count }건 유실
logs-metadata = 메타데이터 로그
logs-offset = 오프셋
logs-removed = 제거됨
logs-stale-leader = 이전 리더
logs-sampled = 로그는 { $time }에 마지막으로 확인했습니다.
logs-title = { $time } 시점의 레플리카
logs-uncommitted = 커밋 확인 전
logs-zookeeper = 주키퍼 트랜잭션 로그
picture-entries-lost = 커밋 후 유실된 항목: { $count }개
picture-faster = { $factor }배속
majorities-commit = { $leader }의 마지막 커밋을 먼저 저장
majorities-disjoint = 겹치는 서버 없음
majorities-election = { $leader } 선출
majorities-in-both = 겹치는 서버: { $servers }
majorities-not-voter = 투표자 아님
majorities-one-in-both = 겹치는 서버: { $servers }
majorities-title = 결정에 참여한 서버(시간순)
picture-logs = 로그: { $name }
picture-real-time = 실제 속도
picture-records-lost = 성공 응답 후 유실된 레코드: { $count }건
picture-injected-bug = 주입한 버그: { $names }
picture-save-picture = 그림 저장
picture-slow-motion = 느린 화면
state-ended = 종료됨
state-leading = 리더
state-looking = 리더 찾는 중
state-running = 실행 중
state-serving = 동작 중
state-standalone = 단독 실행
state-starting = 시작 중
state-stopping = 종료 중
state-synchronizing = 동기화 중
timeline-all-lanes = 레인 { $count }개 모두 보기
timeline-compare = 완화 조치와 비교
timeline-legend = 범례
timeline-mitigated = 완화 후
timeline-first-difference = 첫 번째 차이
timeline-outage = 중단
metrics-no-partitions = 해당하는 메트릭이 없습니다. 파티션이 너무 많아 파티션별 메트릭은 기록하지 않았습니다.
metrics-none = 해당하는 메트릭이 없습니다.
metrics-steady = 변화가 없는 메트릭: { $count }개
sequence-arrival = { $from }의 “{ $label }” 메시지가 { $to }에 도착합니다.
sequence-elections = 선거
sequence-everything = 전체
sequence-go-there = 이동
sequence-key = 시간은 아래로 흐르며 간격은 실제와 다릅니다. ✕는 유실된 메시지, ‖는 대기 중인 메시지입니다.
sequence-none = 아직 메시지가 없습니다.
sequence-not-recorded = 메시지는 { $from }부터 { $until }까지만 기록되었습니다.
sequence-sampled = 주기적 메시지는 링크와 종류별로 { $time }에 하나만 표시합니다.
sequence-title = 메시지 시퀀스 다이어그램
sequence-writes = 쓰기
requests-dropped = 요청 { $count }건은 생략되었습니다. rehearsal explain --show requests 명령으로 모두 볼 수 있습니다.
requests-no-response = 없음
requests-only-errors = 오류만
requests-repeats = { $time }까지 비슷한 요청 { $count }건
requests-request = 요청
requests-response = 응답
requests-search = 요청 검색
tab-logs = 로그
tab-metrics = 메트릭
tab-replicas = 레플리카
tab-requests = 요청
tab-sequence = 시퀀스
tab-summary = 요약
window-panels = 패널
window-violation = { $time }의 위반
window-watch = 과정 보기
