### The Korean texts for the ids in ../en/page.ftl.

cluster-acknowledged = { $count }건 성공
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
cluster-epoch = 에포크 { $epoch }
cluster-leader-without-quorum =
    { $mode ->
        [kraft] 컨트롤러: 쿼럼 없는 리더, 투표자 { $voters }대 중 { $up }대 실행
       *[zookeeper] 주키퍼: 쿼럼 없는 리더, { $voters }대 중 { $up }대 실행
    }
cluster-leads-partition = { $partition } 리더
cluster-leads-partitions = 파티션 { $count }개의 리더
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
cluster-none = 없음
cluster-partition = 파티션
cluster-quorum =
    { $mode ->
        [kraft] 컨트롤러: 쿼럼 있음, 투표자 { $voters }대 중 { $up }대 실행
       *[zookeeper] 주키퍼: 쿼럼 있음, { $voters }대 중 { $up }대 실행
    }
cluster-read = { $count }건 읽음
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
cluster-up = { $voters }대 중 { $up }대

events-all = 전체 { $count }건
events-causes = 원인이 된 이벤트
events-client = 클라이언트
events-earlier = 이전 { $count }건
events-failed = 실패
events-key-hint = 이벤트
events-later = 이후 { $count }건
events-next = 다음 주요 이벤트
events-no-causes = 기록된 원인이 없습니다.
events-no-event-matches = 검색 결과가 없습니다.
events-pause = 시간 멈추기
events-play = 재생
events-play-hint = 재생
events-previous = 이전 주요 이벤트
events-search = 검색
events-search-events = 이벤트 검색
events-speed = 속도
events-step = 단계
events-ten-seconds-later = 10초 뒤
events-time = 시간
events-title = 이벤트 로그
events-why = 왜?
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

lesson-all-lessons = 전체 레슨
lesson-as-you-predicted = 예측과 같음
lesson-check = 끝까지 실행하고 채점하기
lesson-csv-file-for-your = 수업 제출용 CSV 파일입니다. 어디로도 전송되지 않습니다.
lesson-export-my-answers = 내 답안 내보내기
lesson-further-reading = 더 읽을 곳
lesson-minutes = { $count }분
lesson-moves = 조작: 최대 { $max }번 중 { $count }번
lesson-next = 다음: { $title }
lesson-next-step = 다음
lesson-no = 아니요
lesson-not-as-you-predicted = 예측과 다름
lesson-open-run = 이 실행을 플레이그라운드에서 열기
lesson-score = { $total }개 중 { $correct }개 정답
lesson-step = { $number }단계
lesson-yes = 예
lesson-your-cluster = 내 클러스터
lesson-your-name = 이름

hold-count = { $count }개 보류
hold-held = 보류 중
hold-hold = 보류
hold-how = 메시지로 이동하거나 그림에서 메시지를 클릭하면 보류할 수 있습니다.
hold-later-messages-wait = 같은 링크의 이후 메시지는 보류한 메시지 뒤에서 기다립니다.
hold-link = { $from } → { $to } 메시지 보류
hold-messages = 메시지
hold-release = 전달
hold-release-link = { $from } → { $to } 메시지 전달
hold-routine = 주기적 메시지 포함
hold-routine-hint = 하트비트, 빈 페치, 연결 시도에서도 멈춥니다
live-acknowledged-records-were-lost = 성공 응답을 받은 레코드가 유실되었습니다.
live-actions = 나의 조작
live-as-scenario = 지금까지 한 일이 곧 시나리오입니다
live-be-a-client = 직접 레코드를 하나 보내거나 전부 읽어 볼 수도 있습니다.
live-block-link = { $from } → { $to } 연결 끊기
live-click-arrow = 화살표를 누르면 { $node }에서 그 노드로 가는 패킷이 버려집니다.
live-click-node = 노드를 눌러 장애를 일으켜 보세요
live-close = 닫기
live-compare = 비교
live-consume = 읽기
live-download-rust-test = Rust 테스트 내려받기
live-download-scenario = 시나리오 내려받기
live-expire-session = 세션 만료
live-expire-session-hint =
    { $mode ->
        [kraft] 펜싱될 때까지 컨트롤러와의 연결을 끊습니다.
       *[zookeeper] 세션이 만료될 때까지 주키퍼와 통신하지 못하게 합니다.
    }
live-fill-disk = 디스크 채우기
live-fork-hint = 어느 시점으로든 돌아가 다르게 해 보고 비교할 수 있습니다.
live-free-disk = 디스크 공간 확보
live-go-back = 직전으로
live-heal-link = { $from } ↔ { $to } 연결 복구
live-in-the-past = 지금은 과거입니다. 여기서 조작하면 새 실행이 시작되고, 이 실행은 그대로 남습니다.
live-isolate = 네트워크 차단
live-kill = 강제 종료
live-needs-files = 다음 파일을 이 이름 그대로 시나리오 옆에 두어야 합니다. 비밀 정보는 가려지지 않습니다:
live-no-client-has-been = 아직 처리된 클라이언트 요청이 없습니다.
live-no-leader-no-outage =
    { $mode ->
        [kraft] 액티브 컨트롤러가 없지만 중단된 클라이언트는 없습니다.
       *[zookeeper] 주키퍼에 리더가 없지만 중단된 클라이언트는 없습니다.
    }
live-no-more-events = 이후 이벤트가 없습니다.
live-no-outage = 중단된 클라이언트가 없습니다.
live-no-response = rehearsal이 응답하지 않습니다. 다시 시작한 뒤 새 주소를 여세요.
live-outage = 중단됨: { $clients }
live-pause = 일시 정지
live-power-loss = 전원 차단
live-produce = 보내기
live-reconnect = 다시 연결
live-replay = 누가 실행해도 결과가 같습니다. 시드 { $seed }, 핑거프린트 { $fingerprint }.
live-resume = 재개
live-run = 실행 { $number }
live-run-for-another-minute = 1분 더 실행
live-same-until = 두 실행은 { $time }까지 같습니다.
live-seed = 시드 { $seed }
live-shut-down = 정상 종료
live-simulating = 시뮬레이션 중…
live-start = 시작
live-topic = 토픽
live-two-runs-have-same = 두 실행의 이벤트가 같습니다.
live-violation = 불변 조건이나 기대 조건이 위반되었습니다.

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

message-abort-transaction = { $from } → { $to }: 트랜잭션 어보트를 요청합니다.
message-abort-transaction-label = 어보트
message-ack = { $from } → { $to }: { $value }번 변경을 디스크에 저장했다고 알립니다.
message-ack-label = 저장함
message-add-to-transaction = { $from } → { $to }: 트랜잭션에 파티션 추가를 요청합니다.
message-add-to-transaction-label = 추가
message-answer = { $from } → { $to }: 응답합니다.
message-answer-label = 응답
message-ask-pre-vote = { $from } → { $to }: 선거를 하면 표를 줄지 묻습니다.
message-ask-pre-vote-label = 사전 투표?
message-ask-vote = { $from } → { $to }: 에포크 { $value }의 표를 요청합니다.
message-ask-vote-label = 투표?
message-assign = { $from } → { $to }: 자기가 맡을 파티션을 묻습니다.
message-assign-label = 내 몫은?
message-assignment = { $from } → { $to }: 읽을 파티션을 알립니다.
message-assignment-label = 할당
message-ballot = { $from } → { $to }: { $value }에 투표한다고 알립니다.
message-ballot-label = { $value } 지지
message-catch-up = { $from } → { $to }: 서로의 로그를 비교합니다.
message-catch-up-label = 로그 비교
message-commit = { $from } → { $to }: { $value }번 변경이 커밋되었다고 알립니다.
message-commit-label = 커밋
message-commit-offsets = { $from } → { $to }: 오프셋을 커밋합니다.
message-commit-offsets-label = 오프셋
message-commit-transaction = { $from } → { $to }: 트랜잭션 커밋을 요청합니다.
message-commit-transaction-label = 커밋
message-connect = { $from } → { $to }: 연결을 시도합니다.
message-connect-label = 연결
message-diverged = { $from } → { $to }: 로그의 끝부분이 리더와 다르다고 알립니다.
message-diverged-label = 잘라내기
message-fate-cut = 네트워크가 끊겨 사라집니다.
message-fate-held = 도중에 보류됩니다.
message-fate-released = 도중에 보류되었다가 나중에 전달됩니다.
message-fate-resent = 앞서 사라졌던 것을 다시 보냅니다.
message-fate-unheard = 끝내 도착하지 않습니다.
message-fate-waits = 받는 쪽이 일시 정지 중이라 기다립니다.
message-fetch = { $from } → { $to }: 새 레코드를 요청합니다. 어디까지 받았는지도 함께 알리는 셈입니다.
message-fetch-label = 페치
message-heartbeat = { $from } → { $to }: 살아 있음을 알립니다.
message-heartbeat-label = 하트비트
message-isr-change = { $from } → { $to }: ISR 변경을 요청합니다.
message-isr-change-label = 새 ISR?
message-join = { $from } → { $to }: 그룹 참여를 요청합니다.
message-join-label = 참여
message-known-leader = { $from } → { $to }: 이미 리더({ $value })가 있다고 알립니다.
message-known-leader-label = 리더는 { $value }
message-leader-change = { $from } → { $to }: 리더와 ISR을 알립니다.
message-leader-change-label = 새 역할
message-leave = { $from } → { $to }: 떠난다고 알립니다.
message-leave-label = 떠남
message-lookup = { $from } → { $to }: 메타데이터를 요청합니다.
message-lookup-label = 리더는?
message-marker = { $from } → { $to }: 로그에 트랜잭션의 끝을 표시하라고 요청합니다.
message-marker-label = 마커
message-new-leader = { $from } → { $to }: 자신이 에포크 { $value }의 리더라고 알립니다.
message-new-leader-label = 내가 리더
message-new-producer = { $from } → { $to }: 프로듀서 ID와 에포크를 요청합니다.
message-new-producer-label = 프로듀서 ID?
message-no = { $from } → { $to }: 반대합니다.
message-no-label = 반대
message-no-records = { $from } → { $to }: 새 레코드가 없다고 응답합니다.
message-no-records-label = 새 레코드 없음
message-notice = { $from } → { $to }: 워치 알림을 보냅니다.
message-notice-label = 변경됨
message-one-produce = { $from } → { $to }: 레코드 1건을 보냅니다.
message-one-produce-label = 레코드
message-one-records = { $from } → { $to }: 레코드 1건을 건넵니다.
message-one-records-label = 레코드
message-produce = { $from } → { $to }: 레코드 { $value }건을 보냅니다.
message-produce-label = 레코드
message-proposal = { $from } → { $to }: { $value }번 변경을 제안합니다.
message-proposal-label = 제안
message-read = { $from } → { $to }: 읽기를 요청합니다.
message-read-label = 읽기
message-rebalance-in-progress = { $from } → { $to }: 그룹에 다시 참여하라고 알립니다.
message-rebalance-in-progress-label = 다시 참여
message-records = { $from } → { $to }: 레코드 { $value }건을 건넵니다.
message-records-label = 레코드
message-refusal = { $from } → { $to }: 요청을 거부합니다({ $value }).
message-refusal-label = 거부
message-register = { $from } → { $to }: 등록을 요청합니다.
message-register-label = 등록
message-request = { $from } → { $to }: 요청을 보냅니다.
message-request-label = 요청
message-bytes = { $from } → { $to }: 데이터 { $value }바이트를 보냅니다.
message-bytes-label = { $value }바이트
message-text = { $from } → { $to }: “{ $value }” 메시지를 보냅니다.
message-text-label = { $value }
message-resign = { $from } → { $to }: 더는 리더가 아니라고 알립니다.
message-resign-label = 사임
message-response-to = { $api }에 대한 응답
message-write = { $from } → { $to }: 쓰기를 요청합니다.
message-write-label = 쓰기
message-written = { $from } → { $to }: 쓰기에 성공했다고 응답합니다.
message-written-label = 성공 응답
message-yes = { $from } → { $to }: 찬성합니다.
message-yes-label = 찬성

picture-acks = { $total }대 중 { $count }대 확인
picture-active-controller = 액티브 컨트롤러
picture-auto = 자동
picture-ballots = { $candidate }: { $voters }표 중 { $votes }표
picture-before = 일이 일어나기 직전의 모습입니다.
picture-behind = { $count }개 뒤처짐
picture-controller = 컨트롤러: { $name }
picture-duplicated = { $count }건 중복
picture-election-timer = 다음 선거까지 { $time }
picture-eligible-lead = 리더 자격 있음
picture-entries-behind = { $count }개 뒤처짐
picture-entries-lost = 커밋 후 유실된 항목: { $count }개
picture-faster = { $factor }배속
picture-fenced = 펜싱됨
picture-goals = 목표
picture-guest = 게스트
picture-has-partition = 파티션 { $partition } 담당
picture-how-read-picture = 그림 읽는 법
picture-in-isr = ISR에 있음
picture-isr-acks = ISR { $total }대 중 { $count }대 확인
picture-lag-exceeded = 지연 한도 초과
picture-lag-timer = 지연 판정까지 { $time }
picture-leader-timer = 리더 포기까지 { $time }
majorities-commit = { $leader }의 마지막 커밋을 먼저 저장
majorities-disjoint = 겹치는 서버 없음
majorities-election = { $leader } 선출
majorities-in-both = 겹치는 서버: { $servers }
majorities-not-voter = 투표자 아님
majorities-one-in-both = 겹치는 서버: { $servers }
majorities-title = 결정에 참여한 서버(시간순)
picture-client-holds-lock = “락 보유 중”
picture-client-holds-token = “락 보유 중”, 토큰 { $token }
picture-client-lacks-lock = 락 없음
picture-client-read = 읽은 값: { $value }
picture-client-wrote = 쓴 값: { $value }
picture-majority = { $voters }대 중 { $count }대: 과반수
picture-no-majority = { $voters }대 중 { $count }대: 과반수 아님
picture-legend = 브로커는 사각형, 컨트롤러는 마름모, 주키퍼 서버는 육각형, 클라이언트는 원입니다. 색이 채워진 서버가 리더이며, 리더를 따르고 리더와 통신할 수 있는 투표자는 띠로 이어집니다. 초록색 테두리의 클라이언트는 응답을 받고 있고, “!” 표시가 있는 클라이언트는 멈춰 있습니다. 노란색은 이 단계에서 다루는 노드입니다. 고리는 줄어드는 타임아웃입니다. 노드 옆의 작은 상자는 로그 항목이며, 커밋되기 전에는 옅게 표시됩니다. 움직이는 것은 메시지이며, 누르면 내용을 볼 수 있습니다.
picture-logs = 로그: { $name }
picture-no-partitions = 파티션 없음
picture-no-session = 세션 없음
picture-not-in-isr = ISR에 없음
picture-observer = 옵저버
picture-partitions = 파티션 { $partitions }
picture-pre-votes = 사전 투표 { $voters }표 중 { $votes }표
picture-quorum-timer = 사임까지 { $time }
picture-real-time = 실제 속도
picture-records-lost = 성공 응답 후 유실된 레코드: { $count }건
picture-injected-bug = 주입한 버그: { $names }
picture-outage = 중단, { $time }
picture-restarted = 재시작됨
picture-save-picture = 그림 저장
picture-session-timer = 세션 만료까지 { $time }
picture-slow-motion = 느린 화면
picture-stale-leader = 이전 리더
picture-votes = { $voters }표 중 { $votes }표
picture-waiting = { $time } 대기 중
picture-zone = 존 { $zone }

share-title = 이 실행 공유하기
share-step = 이 단계 공유하기
share-embed = 내 페이지에 그림 넣기
share-no-such-step = 없는 레슨이나 단계입니다.
share-copied = 복사했습니다
share-local = 이 링크는 이 페이지를 띄운 명령이 실행 중인 동안 이 컴퓨터에서만 열립니다.
share-send-code = 대신 아래 코드를 보내세요. 받은 사람은 자신의 레슨 목록 페이지 맨 아래에 붙여 넣으면 됩니다.
share-send-files = 대신 시나리오 파일과 클러스터 파일을 보내세요.
share-code = 보낼 코드
share-paste = 받은 코드나 로컬 링크 붙여 넣기
share-open = 열기
share-different-run = 보낸 사람이 본 것과 다른 실행입니다. 링크는 버전 { $linked }에서 만들어졌고, 이 페이지는 버전 { $current }입니다.
share-impossible = 링크를 만들지 않았습니다. 비밀로 보이는 값을 가리면 다른 실행이 됩니다.
share-include-files = 내 파일을 비밀 정보 없이 링크에 넣기
share-review = 링크에는 정확히 아래 내용이 들어갑니다. 보내기 전에 살펴보세요.
share-same-run = 버전 { $linked }에서 만든 링크입니다. 버전 { $current }에서도 실행 결과는 같습니다.

site-add = 추가
site-back = 이전
site-cancel = 취소
site-cancelled = 취소했습니다.
site-copy = 복사
site-docker-compose-strimzi-helm = Docker Compose, Strimzi, helm template, Terraform, server.properties, 스냅샷
site-documentation = 문서
site-drop-files = 파일이나 폴더를 여기에 놓거나, 파일을 고르세요
site-file-too-large = { $file }: 파일이 너무 큽니다.
site-files-title = 내 클러스터는 어디까지 견딜까요?
site-for-class = 수업용
site-inject-faults = 직접 장애 일으키기
site-just-show-me = 그냥 보여 주세요
site-lesson = 레슨
site-lesson-two-files-name = 레슨은 NAME.lesson.toml과 NAME.toml 두 파일입니다.
site-lessons = 레슨
site-library = 라이브러리
site-library-hint = 하나를 골라 지켜보다가 언제든 끼어들 수 있습니다.
site-link = 링크
site-link-newer = 더 새로운 버전에서 만든 링크입니다. 최신 버전에서 여세요.
site-load-failed = 시뮬레이터를 불러오지 못했습니다. 페이지를 새로 고쳐 보세요.
site-loading = 시뮬레이터를 불러오는 중…
site-next-message = 다음 메시지
site-not-yet-start-again = 아직 아닙니다. 처음부터 하거나 시간을 되돌려 보세요.
site-open-lesson-your-own = 직접 만든 레슨 열기
site-or-paste-file = 또는 파일 내용을 붙여 넣으세요
site-playground = 플레이그라운드
site-previous-message = 이전 메시지
site-projector = 프로젝터
site-remove-file = { $file } 제거
site-result = 결과
site-share = 공유
site-solved = 성공!
site-start-again = 처음부터
site-storage-unreadable = 이 사이트가 브라우저에 저장한 데이터가 더 새로운 버전에서 만들어졌거나 손상되었습니다. 데이터는 그대로 두며, 바뀐 내용은 저장하지 않습니다. 최신 버전을 사용하거나 이 사이트의 데이터를 지우세요.
site-this-link-incomplete-or = 링크가 잘렸거나 손상되었습니다.
site-what-can-happen-cluster = 클러스터에 일어날 수 있는 일
site-your-files-stay-on = 파일은 이 컴퓨터를 벗어나지 않고, 실제 클러스터는 건드리지 않습니다.
site-your-turn = 직접 해 보기

state-down = 다운
state-ended = 종료됨
state-following = 팔로워
state-leading = 리더
state-looking = 리더 찾는 중
state-paused = 일시 정지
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
timeline-controller = 컨트롤러
timeline-first-difference = 첫 번째 차이
timeline-outage = 중단
timeline-steps = 단계

filter-all-nodes = 모든 노드
filter-all-partitions = 모든 파티션
filter-node = 노드로 필터링
filter-partition = 파티션으로 필터링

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

listeners-advertised = 광고 주소
listeners-advertised-by = { $brokers }의 광고 주소
listeners-bootstrap = 부트스트랩 주소
listeners-bound = 바인딩 주소
listeners-client = 클라이언트 “{ $client }”의 연결
listeners-name = 리스너
listeners-no-response = 응답 없음
listeners-own-host = 연결 거부: 클라이언트 자신의 호스트입니다
listeners-refused = 연결 거부: 열려 있는 리스너가 없습니다
listeners-unknown-host = 알 수 없는 호스트

zoom-hint = +, -, 0 키를 누르거나, 시간 축을 드래그하거나, Ctrl 키를 누른 채 스크롤하면 배율이 바뀝니다.
zoom-in = 확대
zoom-out = 축소
zoom-reset = 전체 구간

puzzle-all = 퍼즐 목록
puzzle-bug = 버그
puzzle-bug-not-needed = 아직 아닙니다. 이 조작은 올바른 서버에서도 같은 피해를 일으킵니다. 버그가 있어야만 통하는 조작을 찾아보세요.
puzzle-buggy = 버그가 있는 서버
puzzle-check = 채점하기
puzzle-correct = 올바른 서버
puzzle-goal = 목표
puzzle-goal-missed = 아직 아닙니다. 이 조작으로는 끝까지 실행해도 목표에 이르지 못합니다. 조작을 더하거나 취소해 보세요.
puzzle-heading = 버그가 있는 서버를 무너뜨려 보세요
puzzle-hint = 힌트 { $number }
puzzle-hold-to = 다음 노드로 가는 메시지 보류:
puzzle-how = 노드를 선택해 조작한 뒤 시간을 진행해 보세요. “채점하기”를 누르면 끝까지 실행합니다.
puzzle-lead = 퍼즐마다 서버가 프로토콜의 규칙 하나를 어깁니다. 그 버그를 실제 피해로 만드는 장애를 찾은 뒤, 올바른 서버가 같은 조작에 어떻게 대응하는지 확인해 보세요.
puzzle-length = 조작 { $count }번
puzzle-linked-moves = 링크에 담긴 조작(내 기록에는 남지 않습니다)
puzzle-moves = 나의 조작
puzzle-next = 다음 퍼즐
puzzle-no-harm = 다른 불변 조건도 위반되지 않았습니다.
puzzle-no-moves = 아직 없습니다.
puzzle-not-violated = 같은 조작에도 위반 없음
puzzle-number = 퍼즐 { $number } / { $total }
puzzle-other-harm = 다만 다음 불변 조건은 위반되었습니다: { $invariants }
puzzle-over = 실행이 끝났습니다. 채점하거나 시간을 되돌려 보세요.
puzzle-puzzles = 퍼즐
puzzle-share = 이 풀이 공유하기
puzzle-solution = 풀이
puzzle-solved = 성공! 이제 같은 조작을 올바른 서버에서 확인해 보세요.
puzzle-undo = 조작 취소
puzzle-violated = { $time }에 불변 조건 위반
puzzle-why = 원래 규칙이 이를 막는 이유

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

first-title = 카프카와 쿼럼: 보고, 깨뜨리고, 만들어 보기
first-sentence = 시뮬레이션 클러스터를 망가뜨려 보며 카프카와 쿼럼의 원리를 배웁니다.
first-click = 서버를 누르면 강제 종료되고, 한 번 더 누르면 다시 시작됩니다.
first-killing = { $node } 강제 종료 중…
first-restarting = { $node } 다시 시작 중…
first-writes-continue = { $voters }대 중 { $up }대 동작: 쓰기가 계속됩니다
first-client-waits = { $voters }대 중 { $up }대 동작: 리더는 있지만 클라이언트는 아직 기다립니다
first-no-leader = { $voters }대 중 { $up }대 동작: 리더가 정해질 때까지 쓰기가 대기합니다
first-no-majority = { $voters }대 중 { $up }대 동작: 과반수가 안 되어 쓰기가 멈춥니다
first-see = 보기
first-see-hint = 장애가 나면 어떻게 될지 예측하고, 직접 확인합니다.
first-break = 깨뜨리기
first-break-hint = 퍼즐마다 서버에 버그가 있습니다. 버그를 드러내는 조작을 찾습니다.
first-puzzles = 퍼즐 고르기
first-build = 만들기
first-build-hint = 복제 레지스터를 Rust로 만들고, 장애를 일으켜 테스트합니다.
first-lab = 실습 안내서 읽기
first-lab-local = rehearsal 소스 코드의 `docs/lab.ko.md`를 따라 `scenarios/lab`에서 실습합니다.
course-continue = 이어서 하기: { $title }
course-progress = { $total }개 중 { $solved }개 완료
course-start = 시작하기: { $title }

form-brokers = 브로커
form-replicas = 복제 계수
form-title = 클러스터 설정. 바꾸면 새로 실행합니다.
form-voters =
    { $mode ->
        [kraft] 컨트롤러
       *[zookeeper] 주키퍼 서버
    }

subject-lag = 랙: 그룹이 커밋한 오프셋 이후의 레코드 수
subject-reads = 읽기 100건당 메시지 수 (읽기 { $count }건 집계)
subject-writes = 쓰기 100건당 메시지 수 (쓰기 { $count }건 집계)
znodes-changed = 변경됨
znodes-created = 생성됨
znodes-deleted = 삭제됨
znodes-empty = 빈 znode { $count }개
znodes-ephemeral = 임시: { $owner }
znodes-hidden = (데이터를 기록하지 않음)
znodes-title = 주키퍼의 znode
